package weir

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxReportedCount = 1_000_000_000
	// An overloaded node fails and answers in turn. A client sends at most one report in this time.
	reportInterval = time.Second
	// No call waits for a report, so it does not depend on their deadline.
	reportTimeout = 5 * time.Second
)

// A reportedCount counts trouble that only the application sees, and reports it to a node that answers.
type reportedCount struct {
	// format is the body of a report, with a verb for the count.
	format            string
	total, unreported atomic.Int64
	// mutex protects pausedUntil, and lets one goroutine at a time lower unreported.
	mutex       sync.Mutex
	pausedUntil time.Time
}

// A report is a count of the client at one address.
type report struct {
	count *reportedCount
	// A proxy may refuse the route. This holds until the address fails, as it does in a restart.
	isRefused atomic.Bool
}

// FailureCount returns how many checks [Options.OnFailure] has decided since the client was created.
// When a node answers again, the client adds them to its metric rate_limiter_client_failures_total.
func (c *Client) FailureCount() int64 {
	return c.failures.total.Load()
}

func (f *reportedCount) add() {
	f.total.Add(1)
	f.unreported.Add(1)
}

// sendTo keeps a count that the node does not confirm for the next report, so it may arrive twice.
func (r *report) sendTo(connector *connector) {
	f := r.count
	if f.unreported.Load() == 0 || r.isRefused.Load() {
		return
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	count, now := min(f.unreported.Load(), maxReportedCount), time.Now()
	if count == 0 || now.Before(f.pausedUntil) {
		return
	}
	f.pausedUntil = now.Add(reportInterval)
	f.unreported.Add(-count)
	go func() {
		if status, err := postReport(connector, fmt.Sprintf(f.format, count)); status != http.StatusNoContent {
			r.isRefused.Store(err == nil && !isTransient(status))
			f.unreported.Add(count)
		}
	}()
}

// postReport opens a connection of its own, so no check waits for it.
func postReport(connector *connector, body string) (status int, err error) {
	link, err := connector.open()
	if err != nil {
		return 0, err
	}
	defer link.socket.Close()
	defer time.AfterFunc(reportTimeout, link.interrupt).Stop()
	const request = "POST /v1/failures HTTP/1.1\r\n%sContent-Type: application/json\r\nContent-Length: %d\r\nWeir-Timeout-Ms: %d\r\n\r\n%s"
	if _, err := fmt.Fprintf(link.writer, request, connector.fields, len(body), reportTimeout.Milliseconds(), body); err != nil {
		return 0, err
	}
	response, err := http.ReadResponse(link.nextMessage(), nil)
	if err != nil {
		return 0, err
	}
	return response.StatusCode, nil
}
