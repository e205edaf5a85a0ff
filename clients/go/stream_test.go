package weir

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A streamingNode offers streams. Its answers to requests have the reason "request".
type streamingNode struct {
	url      string
	upgrades atomic.Int32
	// requests includes the upgrades. If stall is set, they wait until it is closed.
	requests atomic.Int32
	stall    atomic.Pointer[chan struct{}]
}

// streaming starts a node that writes what answer returns for each line. Without answer, it refuses the upgrade.
func streaming(t *testing.T, answer func(checks [][]json.RawMessage) string) *streamingNode {
	node := &streamingNode{}
	node.url = serve(t, func(w http.ResponseWriter, r *http.Request, _ string) {
		node.requests.Add(1)
		if stall := node.stall.Load(); stall != nil {
			<-*stall
		}
		if r.URL.Path != "/v1/stream" {
			w.Header().Set(streamHeader, r.Header.Get(streamHeader))
			fmt.Fprint(w, `{"allowed":true,"reason":"request"}`)
			return
		}
		if node.upgrades.Add(1); answer == nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		socket, _, _ := w.(http.Hijacker).Hijack()
		defer socket.Close()
		fmt.Fprintf(socket, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", streamProtocol)
		for lines := json.NewDecoder(bufio.NewReader(socket)); ; {
			var checks [][]json.RawMessage
			if lines.Decode(&checks) != nil {
				return
			}
			io.WriteString(socket, answer(checks))
		}
	})
	return node
}

// echo allows each check under its own rule, the last one first.
func echo(checks [][]json.RawMessage) string {
	line := ""
	for _, check := range checks {
		line = fmt.Sprintf(`,[%s,{"allowed":true,"reason":"stream","headers":{},%s]`, check[0], check[2][1:]) + line
	}
	return "[" + line[1:] + "]\n"
}

func until(t *testing.T, isTrue func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !isTrue(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the condition does not become true")
		}
	}
}

func checkOn(client *Client, rule string) Answer {
	answer, _ := client.Check(context.Background(), Check{Rule: rule})
	return answer
}

// streamingClient returns a client whose stream is open.
func streamingClient(t *testing.T, node *streamingNode) *Client {
	client := newClient(t, Options{URLs: []string{node.url}})
	until(t, func() bool { return checkOn(client, "first").Reason == "stream" })
	return client
}

func TestGoroutinesShareLinesAndGetTheirOwnAnswers(t *testing.T) {
	var lines atomic.Int32
	node := streaming(t, func(checks [][]json.RawMessage) string {
		lines.Add(1)
		return echo(checks)
	})
	client := streamingClient(t, node)
	const count = 4 * maxUnanswered
	var group sync.WaitGroup
	for number := range count {
		group.Go(func() {
			if answer := checkOn(client, fmt.Sprint(number)); !answer.Allowed || answer.Rule != fmt.Sprint(number) {
				t.Errorf("check %d: got %+v", number, answer)
			}
		})
	}
	group.Wait()
	if lines.Load() >= count {
		t.Errorf("got %d lines", lines.Load())
	}
}

func TestAStreamGivesWhatResponsesWouldGive(t *testing.T) {
	results := map[string]string{
		"whole":   `{"allowed":true,"reason":"under_limit","rule":"api","limit":5,"remaining":4,"headers":{"ratelimit-policy":"p","ratelimit":"a"}},3`,
		"similar": `3,2,0,1500.5,"\"b\""`,
		"fields":  `3,1,0,0,{"x-ratelimit-limit":"5"}`,
		"typo":    `{"status":400,"code":"invalid_key","detail":"x"},{}`,
		"busy":    `{"status":503,"code":"overloaded","detail":"x"},{"retry-after":"600"}`,
	}
	client := streamingClient(t, streaming(t, func(checks [][]json.RawMessage) string {
		var check Check
		_ = json.Unmarshal(checks[0][2], &check)
		if result, ok := results[check.Rule]; ok {
			return fmt.Sprintf("[[%s,%s]]\n", checks[0][0], result)
		}
		return echo(checks)
	}))
	// The caller may change its answer.
	clear(checkOn(client, "whole").Header)
	similar, fields := checkOn(client, "similar"), checkOn(client, "fields")
	if got := fmt.Sprint(similar.Limit, similar.Remaining, similar.Reset, similar.Header); got != `5 2 1.5005s map[Ratelimit:["b"] Ratelimit-Policy:[p]]` {
		t.Errorf("got %s", got)
	}
	if fields.Rule != "api" || fmt.Sprint(fields.Header) != "map[X-Ratelimit-Limit:[5]]" {
		t.Errorf("got %+v", fields)
	}
	var rejected *RequestError
	if _, err := client.Check(context.Background(), Check{Rule: "typo"}); !errors.As(err, &rejected) || rejected.Code != "invalid_key" {
		t.Errorf("got %v", err)
	}
	if large := checkOn(client, strings.Repeat("x", maxStreamedBytes)); large.Reason != "request" {
		t.Errorf("a large check got %q", large.Reason)
	}
	if busy, next := checkOn(client, "busy"), checkOn(client, "whole"); busy.Failure.Code != "unavailable" || next.Failure.Code != "circuit_open" {
		t.Errorf("got %v and %v", busy.Failure, next.Failure)
	}
}

func TestAfterClosingTheSentCheckIsAnsweredAndTheNextIsARequest(t *testing.T) {
	client := streamingClient(t, streaming(t, func(checks [][]json.RawMessage) string {
		if strings.Contains(string(checks[0][2]), "last") {
			return "\"closing\"\n" + echo(checks)
		}
		return echo(checks)
	}))
	if last, next := checkOn(client, "last"), checkOn(client, "next"); last.Reason != "stream" || next.Reason != "request" {
		t.Errorf("got %+v and %+v", last, next)
	}
	until(t, func() bool { return checkOn(client, "later").Reason == "stream" })
}

func TestAnInvalidLineFailsOnlyTheChecksInFlight(t *testing.T) {
	for _, line := range []string{`<html>`, `[7]`, `[[]]`, `[null]`, `[[1,null]]`, `[[1,{}]]`, `[[1,9,0,0,0,""]]`, `[[1,99,0,0,0,""]]`, `[[1,{},{}]]`} {
		client := streamingClient(t, streaming(t, func(checks [][]json.RawMessage) string {
			if strings.Contains(string(checks[0][2]), "bad") {
				return line + "\n"
			}
			return echo(checks)
		}))
		if bad, next := checkOn(client, "bad"), checkOn(client, "next"); bad.Failure == nil || !bad.Failure.MayBeCounted || !next.Allowed {
			t.Errorf("%s: got %+v and %+v", line, bad, next)
		}
	}
}

func TestChecksShareThreeConnectionsUntilALostStreamIsReplaced(t *testing.T) {
	node := streaming(t, echo)
	client := streamingClient(t, node)
	stall, pool := make(chan struct{}), client.nodes[0].shared
	resume := sync.OnceFunc(func() { close(stall) })
	defer resume()
	node.requests.Store(0)
	node.stall.Store(&stall)
	// As after a check without an answer.
	pool.connector.generation.Add(1)
	const count = 100
	answers := make(chan Answer, count)
	go together(count, func() { answers <- checkOn(client, "api") })
	until(t, func() bool {
		pool.mutex.Lock()
		defer pool.mutex.Unlock()
		return pool.connecting == 0 && len(pool.waiting)+int(node.requests.Load()) >= count
	})
	// One more asks for the stream.
	if got := node.requests.Load(); got > 4 {
		t.Errorf("got %d requests", got)
	}
	resume()
	for range count {
		if answer := <-answers; !answer.Allowed {
			t.Errorf("got %v", answer.Failure)
		}
	}
	until(t, func() bool { return checkOn(client, "later").Reason == "stream" })
}

func TestAProxyThatRefusesTheUpgradeIsAskedOnce(t *testing.T) {
	node := streaming(t, nil)
	client := newClient(t, Options{URLs: []string{node.url}})
	until(t, func() bool { return checkOn(client, "api").Allowed && node.upgrades.Load() > 0 })
	for end := time.Now().Add(2 * streamPause); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if answer := checkOn(client, "api"); answer.Reason != "request" || node.upgrades.Load() > 1 {
			t.Fatalf("got %+v after %d upgrades", answer, node.upgrades.Load())
		}
	}
}

func TestANodeThatOffersNoStreamGetsOnlyRequests(t *testing.T) {
	client, requests := recording(t, Options{}, 200, allowed)
	for range 20 {
		checkOn(client, "api")
	}
	if got := requests(); len(got) != 20 {
		t.Errorf("got %q", got)
	}
}
