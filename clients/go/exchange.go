package weir

import (
	"context"
	"runtime"
	"sync"
	"time"
)

const (
	// A wait has this many parts, so that a pause of the process costs at most one of them.
	waitParts   = 8
	minWaitPart = 5 * time.Millisecond
	// A timer that is later than this shows that the process did not run.
	maxTimerDelay = 10 * time.Millisecond
)

// An exchange is a call on its way to one node. The pool or stream that has it ends it at most once.
type exchange struct {
	call *call
	body []byte
	// checkID lets a node count a repeated check once. It is empty unless the node has asked for ids.
	checkID string
	// timeoutMs is the time in which the node is asked to answer.
	timeoutMs int64
	posted    time.Time
	// answersBefore is the node's count of answers when the exchange was posted.
	answersBefore uint64

	// done is closed when reply and err are set.
	done  chan struct{}
	reply reply
	err   error

	mutex       sync.Mutex
	isAbandoned bool
	sent        sending
}

// A sending says how an exchange was sent. It is zero before.
type sending struct {
	carrier  interface{ drop(*exchange) }
	link     *link
	isReused bool
	at       time.Time
}

// begin returns false if the exchange must not be sent, because its caller is gone. It has then ended.
func (e *exchange) begin(sent sending) bool {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	if e.isAbandoned {
		e.end(failed(&Failure{isOwn: true}), nil)
		return false
	}
	e.sent = sent
	return true
}

// abandon keeps the exchange from being sent later.
func (e *exchange) abandon() {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	e.isAbandoned = true
}

func (e *exchange) state() (sent sending, isAbandoned bool) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	return e.sent, e.isAbandoned
}

func (e *exchange) end(reply reply, err error) {
	e.reply, e.err = reply, err
	close(e.done)
}

// fail ends the exchange with the error of its connection.
func (e *exchange) fail(err error) {
	sent, _ := e.state()
	isSent := sent.link != nil
	isOwn := isExhaustion(err) || isSent && !sent.link.lose(sent.isReused)
	e.end(failed(&Failure{Code: "unreachable", Detail: err.Error(), MayBeCounted: isSent, isOwn: isOwn}), nil)
}

// isBroken says whether the exchange has ended with an error of its connection.
func (e *exchange) isBroken() bool {
	return e.isDone() && e.reply.Failure != nil && e.reply.Failure.Code == "unreachable"
}

func (e *exchange) isDone() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// await returns when the exchange or the context ends, or when the process has run for the duration.
// Time in which the process is frozen or too busy to read an answer is not spent.
func (e *exchange) await(ctx context.Context, duration time.Duration) (spent time.Duration) {
	for extensions := 0; spent < duration; {
		part := min(max(duration/waitParts, minWaitPart), duration-spent)
		start, timer := time.Now(), time.NewTimer(part)
		select {
		case <-e.done:
		case <-ctx.Done():
		case <-timer.C:
			// In a busy process, a timer overtakes the goroutines that have input. They run first.
			runtime.Gosched()
		}
		timer.Stop()
		elapsed := time.Since(start)
		if delay := elapsed - part; delay <= maxTimerDelay {
			spent += elapsed
		} else if extensions++; extensions <= waitParts {
			// The pause may have begun during the part.
			spent += max(0, part-delay)
		} else {
			spent += part
		}
		if e.isDone() || ctx.Err() != nil {
			break
		}
	}
	return spent
}
