package weir

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var hello = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") })

var anyAge = regexp.MustCompile(`"ageMs":\d+`)

// recording returns a client whose node always answers the same, and the requests to this node.
func recording(t *testing.T, options Options, status int, answer string) (*Client, func() []string) {
	requests := make(chan string, 100)
	options.URLs = []string{serve(t, func(w http.ResponseWriter, r *http.Request, body string) {
		requests <- r.URL.Path + " " + anyAge.ReplaceAllString(body, `"ageMs":0`)
		w.Header().Set("RateLimit", `"api/2";r=0;t=2`)
		w.WriteHeader(status)
		fmt.Fprint(w, answer)
	})}
	return newClient(t, options), func() (all []string) {
		for len(requests) > 0 {
			all = append(all, <-requests)
		}
		return all
	}
}

// get sends a request from 192.0.2.1:1234.
func get(ctx context.Context, handler http.Handler) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/", nil).WithContext(ctx))
	return response
}

func TestResponses(t *testing.T) {
	const split = `"The service cannot admit more requests under the limit \"api/2\" at the moment: retry in 2 s."`
	for _, c := range []struct {
		name, answer, body, retryAfter string
		onFailure                      FailureMode
		nodeStatus, cost, status       int
	}{
		{name: "allowed", nodeStatus: 200, answer: allowed, status: 200, body: "hello"},
		{name: "refused", nodeStatus: 200, answer: `{"allowed":false,"reason":"over_limit","retryAfterMs":1001}`,
			status: 429, body: `"violated-policies":["api/2"],"retryAfterMs":1001`, retryAfter: "2"},
		{name: "no share in a split", nodeStatus: 200, answer: `{"allowed":false,"reason":"partition_share","retryAfterMs":2000}`,
			status: 429, body: split, retryAfter: "2"},
		{name: "closed in a split", nodeStatus: 200, answer: `{"allowed":false,"reason":"partition_closed","retryAfterMs":2000}`,
			status: 429, body: split, retryAfter: "2"},
		{name: "open", onFailure: Open, nodeStatus: 404, status: 200, body: "hello"},
		{name: "closed", nodeStatus: 404, status: 503, body: `"code":"overloaded"`, retryAfter: "1"},
		{name: "cost above the limit", cost: 9, nodeStatus: 400, answer: `{"code":"invalid_cost","detail":"x"}`,
			status: 429, body: "costs more than the limit"},
		{name: "negative cost", cost: -1, nodeStatus: 400, answer: `{"code":"invalid_cost","detail":"x"}`,
			status: 500, body: `"code":"internal"`},
		{name: "unknown rule", onFailure: Open, nodeStatus: 400, answer: `{"code":"unknown_rule","detail":"x"}`,
			status: 200, body: "hello"},
		{name: "unknown rule, closed", nodeStatus: 400, answer: `{"code":"unknown_rule","detail":"x"}`,
			status: 503, body: `"code":"overloaded"`, retryAfter: "1"},
		{name: "wrong token", onFailure: Open, nodeStatus: 401, answer: `{"code":"unauthorized","detail":"x"}`,
			status: 500, body: `"code":"internal"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			client, _ := recording(t, Options{OnFailure: c.onFailure}, c.nodeStatus, c.answer)
			limit := client.Limit("api", func(_ *http.Request, check *Check) { check.Cost = Tokens(c.cost) })
			got := get(context.Background(), limit(hello))
			isProblem := strings.HasPrefix(got.Header().Get("Content-Type"), "application/problem+json")
			if got.Code != c.status || !strings.Contains(got.Body.String(), c.body) ||
				got.Header().Get("Retry-After") != c.retryAfter || isProblem != (c.status != 200) {
				t.Errorf("got %d %v %s", got.Code, got.Header(), got.Body)
			}
		})
	}
}

func TestAnEmptyRuleStopsTheStart(t *testing.T) {
	client, _ := recording(t, Options{}, 200, allowed)
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "the rule of Limit is empty") {
			t.Errorf("got %s", got)
		}
	}()
	client.Limit("")
}

func TestTheAddressOfTheRequestHasOneKey(t *testing.T) {
	client, requests := recording(t, Options{}, 200, allowed)
	for key, want := range map[string]string{
		"192.0.2.1:1234": `"192.0.2.1/32"`, "192.0.2.1": `"192.0.2.1/32"`, "192.0.2.2": `"192.0.2.2"`, "": `"sha256:e3b0`,
	} {
		get(context.Background(), client.Limit("api", func(_ *http.Request, check *Check) { check.Key = key })(hello))
		if got := requests(); len(got) != 1 || !strings.Contains(got[0], `"key":`+want) {
			t.Errorf("key %q: got %q", key, got)
		}
	}
}

func TestARequestOverAUnixSocketHasNoDefaultKey(t *testing.T) {
	client, _ := recording(t, Options{}, 200, allowed)
	response := httptest.NewRecorder()
	client.Limit("api")(hello).ServeHTTP(response, &http.Request{RemoteAddr: "@"})
	if response.Code != 400 || !strings.Contains(response.Body.String(), "key_missing") {
		t.Errorf("got %d %s", response.Code, response.Body)
	}
}

func TestOnlyAPermitReturnsHoweverTheHandlerEnds(t *testing.T) {
	body := ` {"rule":"api","key":"192.0.2.1/32"}`
	for answer, want := range map[string][]string{
		allowed: {"/v1/check" + body},
		`{"allowed":true,"reason":"under_limit","permit":true}`: {"/v1/check" + body, `/v1/refund {"rule":"api","key":"192.0.2.1/32","ageMs":0}`},
	} {
		client, requests := recording(t, Options{}, 200, answer)
		for _, ending := range []string{"return", "disconnect", "panic"} {
			ctx, cancel := context.WithCancel(context.Background())
			var got []string
			func() {
				defer func() { _ = recover() }()
				get(ctx, client.Limit("api")(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
					got = requests()
					if ending == "disconnect" {
						cancel()
					} else if ending == "panic" {
						panic(http.ErrAbortHandler)
					}
				})))
			}()
			cancel()
			if all := slices.Concat(got, requests()); len(got) != 1 || !slices.Equal(all, want) {
				t.Errorf("%s: got %q, want %q", ending, all, want)
			}
		}
	}
}

func TestTheHandlerDoesNotRunIfTheClientLeavesWhileItWaits(t *testing.T) {
	client, _ := recording(t, Options{}, 200, `{"allowed":true,"reason":"under_limit","delayMs":50000}`)
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	got := get(ctx, client.Limit("api", func(_ *http.Request, check *Check) { check.MaxWait = time.Minute })(hello))
	if got.Code != 503 || strings.Contains(got.Body.String(), "hello") {
		t.Errorf("got %d %s", got.Code, got.Body)
	}
}

func TestTwoLimitsShareTheFieldsAndWarnOnceOfADelay(t *testing.T) {
	var log strings.Builder
	options := Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	client, _ := recording(t, options, 200, `{"allowed":true,"reason":"under_limit","delayMs":700}`)
	var answer Answer
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { answer, _ = AnswerOf(r.Context()) })
	got := get(context.Background(), client.Limit("a")(client.Limit("b")(handler)))
	if got.Header().Get("RateLimit") != `"api/2";r=0;t=2, "api/2";r=0;t=2` || len(got.Header()) != 1 {
		t.Errorf("got %v", got.Header())
	}
	if answer.Delay != 700*time.Millisecond || strings.Count(log.String(), "leaky bucket") != 1 {
		t.Errorf("got %+v and the log %s", answer, &log)
	}
}

func sendPreflight(client *Client, address string, checks ...Check) int {
	request, response := httptest.NewRequest(http.MethodOptions, "/", nil), httptest.NewRecorder()
	request.RemoteAddr = address
	request.Header = http.Header{"Origin": {"https://app.test"}, "Access-Control-Request-Method": {"GET"}}
	client.LimitAll(func(*http.Request) Request { return Request{Checks: checks} })(hello).ServeHTTP(response, request)
	return response.Code
}

func TestAPreflightAsksForBlocksAndCountsOnlyUnderKnownLimits(t *testing.T) {
	client, requests := recording(t, Options{}, 200, `{"allowed":true,"reason":"under_limit","permit":true}`)
	keyless := Check{Rule: "b", Limits: []Limit{{"rate": "/m"}}, Descriptors: map[string]string{"since": "0"}}
	status := sendPreflight(client, "192.0.2.1:1234", Check{Rule: "a", Key: "ada", Cost: Tokens(5)}, keyless, keyless)
	want := []string{
		`/v1/check {"all":[{"rule":"a","key":"ada","cost":0},{"rule":"b","key":"192.0.2.1/32","cost":0}]}`,
		`/v1/check {"rule":"a","key":"preflight:192.0.2.1/32","cost":5}`,
		`/v1/refund {"rule":"a","key":"preflight:192.0.2.1/32","cost":5,"ageMs":0}`,
	}
	if got := requests(); status != 200 || !slices.Equal(got, want) {
		t.Errorf("got %d after %q", status, got)
	}
}

func TestAPreflightHasTheKeyThatTheBlockOfANetworkMatches(t *testing.T) {
	client, requests := recording(t, Options{}, 200, `{"allowed":false,"reason":"blocked"}`)
	status := sendPreflight(client, "192.0.2.1:1234", Check{Rule: "api", Key: "192.0.2.1:1234"})
	if got := requests(); status != 429 || !slices.Equal(got, []string{`/v1/check {"rule":"api","key":"192.0.2.1/32","cost":0}`}) {
		t.Errorf("got %d after %q", status, got)
	}
}

func TestTheBlockOfAnAddressAppliesToAPreflightWithInvalidLimits(t *testing.T) {
	client := newClient(t, Options{URLs: []string{serve(t, func(w http.ResponseWriter, _ *http.Request, body string) {
		switch {
		case strings.Contains(body, "limits"):
			http.Error(w, `{"code":"invalid_limits","detail":"x"}`, 400)
		case strings.Contains(body, "192.0.2.1"):
			fmt.Fprint(w, `{"allowed":false,"reason":"blocked"}`)
		default:
			fmt.Fprint(w, allowed)
		}
	})}})
	invalid := Check{Rule: "b", Key: "ada", Limits: []Limit{{"rate": "/m"}}}
	if got := sendPreflight(client, "192.0.2.1:1234", Check{Rule: "a"}, invalid); got != 429 {
		t.Errorf("got %d", got)
	}
}

func TestOneMiddlewareMayChangeTheLimitsOfAKey(t *testing.T) {
	var log strings.Builder
	client, _ := recording(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, 200, allowed)
	var rate string
	limited := client.Limit("api", func(_ *http.Request, check *Check) { check.Limits = []Limit{{"rate": rate}} })
	for _, rate = range []string{"5/h", "9/h"} {
		get(context.Background(), limited(hello))
	}
	if log.Len() > 0 {
		t.Error(&log)
	}
}

func TestLimitAllSendsOneRequestAndReturnsOnlyThePermits(t *testing.T) {
	const permit = `{"allowed":true,"reason":"under_limit","permit":true`
	client, requests := recording(t, Options{}, 200, permit+`,"steps":[`+allowed+`,`+permit+`}]}`)
	checks := []Check{{Rule: "a", Key: "192.0.2.1:1234"}, {Rule: "b", Key: "ada"}}
	var decision Decision
	get(context.Background(), client.LimitAll(func(*http.Request) Request { return Request{Checks: checks} })(
		http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { decision, _ = DecisionOf(r.Context()) })))
	want := []string{`/v1/check {"all":[{"rule":"a","key":"192.0.2.1/32"},{"rule":"b","key":"ada"}]}`, `/v1/refund {"rule":"b","key":"ada","ageMs":0}`}
	if got := requests(); !slices.Equal(got, want) || len(decision.Steps) != 2 || checks[0].Key != "192.0.2.1:1234" {
		t.Errorf("got %q and %+v", got, decision)
	}
}

func TestARequestWithoutChecksPassesTheMiddlewareAndIsAnErrorOfACall(t *testing.T) {
	client, requests := recording(t, Options{}, 200, allowed)
	got := get(context.Background(), client.LimitAll(func(*http.Request) Request { return Request{} })(hello))
	for _, call := range []func(context.Context, Request) (Decision, error){client.CheckAll, client.WaitAll, client.ReserveAll} {
		if _, err := call(context.Background(), Request{}); err == nil {
			t.Error("got no error")
		}
	}
	if asked := requests(); got.Body.String() != "hello" || len(asked) != 0 {
		t.Errorf("got %s after %q", got.Body, asked)
	}
}
