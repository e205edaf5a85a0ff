package weir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// These tests cover what only Go has. The scenarios in test/clients/ use real nodes.

const allowed = `{"allowed":true,"reason":"under_limit"}`

// serve starts a server in the place of a node, and returns its URL.
func serve(t *testing.T, answer func(w http.ResponseWriter, r *http.Request, body string)) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		answer(w, r, string(body))
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func newClient(t *testing.T, options Options) *Client {
	if options.OnFailure == "" {
		options.OnFailure = Closed
	}
	if options.Deadline == 0 {
		options.Deadline = time.Minute
	}
	if options.Logger == nil {
		options.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	client, err := New(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func TestNewRejectsInvalidOptionsWithoutRepeatingSecrets(t *testing.T) {
	valid := []string{"http://node:1"}
	cases := []Options{{URLs: valid, Deadline: 500}, {URLs: valid, Token: "a\nsecret"}}
	for _, url := range []string{"", "unix:", "node:1", "http://", "http://a:secret@node", "http://node/v1", "http://node?a"} {
		cases = append(cases, Options{URLs: []string{url}})
	}
	for _, options := range cases {
		options.OnFailure = Open
		if _, err := New(options); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: got error %v", options, err)
		}
	}
}

func TestTheDefaultTokenIsInTheVariable(t *testing.T) {
	t.Setenv("WEIR_TOKEN", "secret\n")
	url := serve(t, func(w http.ResponseWriter, r *http.Request, _ string) {
		fmt.Fprintf(w, `{"allowed":true,"reason":%q}`, "got "+r.Header.Get("Authorization"))
	})
	for token, want := range map[string]string{"": "got Bearer secret", "own": "got Bearer own"} {
		answer, err := newClient(t, Options{URLs: []string{url}, Token: token}).Check(context.Background(), Check{Rule: "api"})
		if err != nil || answer.Reason != want {
			t.Errorf("token %q: %s, %v", token, answer.Reason, err)
		}
	}
}

func TestGoroutinesGetTheirOwnAnswersWhileANodeFails(t *testing.T) {
	failing := serve(t, func(w http.ResponseWriter, _ *http.Request, _ string) { w.WriteHeader(http.StatusBadGateway) })
	echo := serve(t, func(w http.ResponseWriter, _ *http.Request, body string) {
		fmt.Fprint(w, `{"allowed":true,"reason":"under_limit",`+body[1:])
	})
	client := newClient(t, Options{URLs: []string{failing, echo}})
	var group sync.WaitGroup
	for number := range 16 {
		group.Go(func() {
			for range 20 {
				rule := fmt.Sprint(number)
				if answer, err := client.Check(context.Background(), Check{Rule: rule}); !answer.Allowed || answer.Rule != rule {
					t.Errorf("rule %s: got %+v, %v", rule, answer, err)
				}
			}
		})
	}
	group.Wait()
}

func TestAnEndedContextIsAnErrorAndNoFailureOfTheNode(t *testing.T) {
	cancels := make(chan func(), 1)
	url := serve(t, func(_ http.ResponseWriter, r *http.Request, _ string) {
		(<-cancels)()
		<-r.Context().Done()
	})
	client := newClient(t, Options{URLs: []string{url}, OnFailure: Open})
	for range breakerFailures + 1 {
		ctx, cancel := context.WithCancel(context.Background())
		cancels <- cancel
		if answer, err := client.Wait(ctx, Check{MaxWait: time.Minute}); !errors.Is(err, context.Canceled) || answer.Allowed {
			t.Fatalf("got %+v, %v", answer, err)
		}
	}
}

func TestWaitAsksAgainIfTheNodeDoesNotHoldTheCheck(t *testing.T) {
	var asked atomic.Int32
	url := serve(t, func(w http.ResponseWriter, _ *http.Request, _ string) {
		if asked.Add(1) == 1 {
			fmt.Fprint(w, `{"allowed":false,"reason":"over_limit","retryAfterMs":20}`)
		} else {
			fmt.Fprint(w, `{"allowed":true,"reason":"under_limit","delayMs":20}`)
		}
	})
	start := time.Now()
	answer, err := newClient(t, Options{URLs: []string{url}}).Wait(context.Background(), Check{MaxWait: time.Minute})
	if !answer.Allowed || answer.Delay != 0 || time.Since(start) < 40*time.Millisecond {
		t.Errorf("got %+v, %v after %v", answer, err, time.Since(start))
	}
}

func TestASilentNodeKeepsAReservationThatItHasReceived(t *testing.T) {
	var asked atomic.Int32
	silent := func(_ http.ResponseWriter, r *http.Request, _ string) {
		asked.Add(1)
		<-r.Context().Done()
	}
	client := newClient(t, Options{URLs: []string{serve(t, silent), serve(t, silent)}, Deadline: 400 * time.Millisecond})
	answer, err := client.Reserve(context.Background(), Check{})
	if answer.Failure == nil || answer.Failure.Code != "deadline" || asked.Load() > 1 {
		t.Errorf("got %+v, %v from %d nodes", answer, err, asked.Load())
	}
}

func TestBinaryKeysStayDifferent(t *testing.T) {
	if one, other := validKey("\xfe"), validKey("\xff"); one == other || !strings.HasPrefix(one, "sha256:") {
		t.Errorf("got %q and %q", one, other)
	}
}
