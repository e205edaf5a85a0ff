package weir

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAnUntrustedProxyIsLoggedAndReported(t *testing.T) {
	reports := make(chan string, 10)
	url := serve(t, func(w http.ResponseWriter, r *http.Request, body string) {
		if r.URL.Path != "/v1/failures" {
			fmt.Fprint(w, allowed)
			return
		}
		reports <- body
		w.WriteHeader(http.StatusNoContent)
	})
	var log strings.Builder
	client := newClient(t, Options{URLs: []string{url}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	byAddress := client.Limit("api")(hello)
	byUser := client.Limit("api", func(_ *http.Request, check *Check) { check.Key = "ada" })(hello)
	for _, c := range []struct {
		name, peer string
		header     http.Header
		handler    http.Handler
		lines      int
	}{
		{"no proxy", "10.0.0.1:1", http.Header{}, byAddress, 0},
		{"trusted", "10.0.0.9", http.Header{"X-Forwarded-For": {"192.0.2.9", "10.0.0.9, 10.0.0.1"}}, byAddress, 0},
		{"Forwarded", "fd00::9", http.Header{"Forwarded": {`for="[fd00::9]:80";proto=https`}}, byAddress, 0},
		{"other key", "10.0.0.1:1", http.Header{"X-Forwarded-For": {"192.0.2.9"}}, byUser, 0},
		{"stranger", "203.0.113.7:1", http.Header{"X-Forwarded-For": {"192.0.2.9"}}, byAddress, 1},
		{"proxy", "10.0.0.1:1", http.Header{"X-Forwarded-For": {"10.0.0.12"}}, byAddress, 2},
		{"proxy again", "[::1]:1", http.Header{"X-Real-Ip": {"192.0.2.9"}}, byAddress, 2},
	} {
		c.handler.ServeHTTP(httptest.NewRecorder(), &http.Request{RemoteAddr: c.peer, Header: c.header})
		if strings.Count(log.String(), "set RemoteAddr") != c.lines {
			t.Fatalf("%s: got the log %q", c.name, &log)
		}
	}
	select {
	case got := <-reports:
		if got != `{"count":0,"untrustedProxy":1}` {
			t.Errorf("got %s", got)
		}
	case <-time.After(time.Minute):
		t.Error("got no report")
	}
}

func TestARenamedRuleOrRejectedLimitsLeaveTheOtherLimitsOn(t *testing.T) {
	url := serve(t, func(w http.ResponseWriter, _ *http.Request, body string) {
		switch {
		case strings.Contains(body, "renamed"):
			http.Error(w, `{"code":"unknown_rule","detail":"rule \"renamed\" is not defined"}`, 400)
		case strings.Contains(body, "limits"):
			http.Error(w, `{"code":"limits_not_accepted","detail":"rule \"api\" has its own"}`, 400)
		default:
			fmt.Fprint(w, `{"allowed":false,"reason":"over_limit"}`)
		}
	})
	client := newClient(t, Options{URLs: []string{url}, OnFailure: Open})
	checks := []Check{{Rule: "api", Limits: []Limit{{"rate": "9/s"}}}, {Rule: "renamed"}}
	handler := client.LimitAll(func(*http.Request) Request { return Request{Checks: checks} })(hello)
	for range 2 * breakerFailures {
		if got := get(context.Background(), handler); got.Code != 429 {
			t.Fatalf("got %d", got.Code)
		}
	}
}
