package weir

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// silentAddress accepts connections, and never reads them.
func silentAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener.Addr().String()
}

func TestImpatientCallersOpenTheBreakerOfASilentNode(t *testing.T) {
	for name, c := range map[string]struct {
		scheme  string
		maxWait time.Duration
	}{"a held call": {"http://", time.Minute}, "a handshake": {"https://", 0}} {
		t.Run(name, func(t *testing.T) {
			client := newClient(t, Options{URLs: []string{c.scheme + silentAddress(t)}, Deadline: 200 * time.Millisecond})
			for end := time.Now().Add(20 * time.Second); time.Now().Before(end); {
				ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
				answer, _ := client.Wait(ctx, Check{MaxWait: c.maxWait})
				if cancel(); answer.Failure != nil && answer.Failure.Code == "circuit_open" {
					return
				}
			}
			t.Error("the client still asks the node")
		})
	}
}

func TestKeptConnectionsThatAreResetDoNotOpenTheBreaker(t *testing.T) {
	const count = 2 * breakerFailures
	var kept sync.Map
	var arrived sync.WaitGroup
	client := newClient(t, Options{URLs: []string{serve(t, func(w http.ResponseWriter, r *http.Request, body string) {
		if !strings.Contains(body, "together") {
			fmt.Fprint(w, allowed)
			return
		}
		arrived.Done()
		arrived.Wait()
		if _, isKept := kept.LoadOrStore(r.RemoteAddr, true); isKept {
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, allowed)
	})}})
	for range 2 {
		arrived.Add(count)
		together(count, func() { _, _ = client.Check(context.Background(), Check{Rule: "together"}) })
	}
	if answer, _ := client.Check(context.Background(), Check{}); !answer.Allowed {
		t.Errorf("got %v", answer.Failure)
	}
}

func TestGoroutinesThatComputeDoNotMakeChecksFail(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	client, _ := recording(t, Options{Deadline: 100 * time.Millisecond}, 200, allowed)
	var stops atomic.Bool
	defer stops.Store(true)
	for range 10 {
		go func() {
			for !stops.Load() {
				computed.Add(1)
			}
		}()
	}
	if answer, _ := client.Check(context.Background(), Check{}); !answer.Allowed {
		t.Errorf("got %v", answer.Failure)
	}
}

var computed atomic.Int64

func together(count int, work func()) {
	var group sync.WaitGroup
	for range count {
		group.Go(work)
	}
	group.Wait()
}
