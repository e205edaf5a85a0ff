package weir

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

const month = `{"rule":"api","rate":"1000/month","limit":1000,"used":800,"remaining":200,"renews":"2027-02-28T09:30:00.000Z"}`

func withUsage(check Check) Request { return Request{Checks: []Check{check}, Usage: true} }

func allowedWith(usage string) string {
	return `{"allowed":true,"reason":"under_limit","permit":true,"usage":` + usage + `}`
}

func TestTheHandlerGetsTheUsageAndTheRefundDoesNotAskForIt(t *testing.T) {
	client, requests := recording(t, Options{}, 200, allowedWith("["+month+"]"))
	want := []LimitUsage{{
		Rule: "api", Rate: "1000/month", Limit: 1000, Used: 800, Remaining: 200,
		Renews: time.Date(2027, 2, 28, 9, 30, 0, 0, time.UTC),
	}}
	for maxWait, field := range map[time.Duration]string{0: "", time.Second: `,"maxWaitMs":1000`} {
		var answer Answer
		var usage []LimitUsage
		limit := client.LimitAll(func(r *http.Request) Request {
			return withUsage(Check{Rule: "api", Key: r.RemoteAddr, Descriptors: map[string]string{"plan": "pro"}, MaxWait: maxWait})
		})
		get(context.Background(), limit(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			answer, _ = AnswerOf(r.Context())
			decision, _ := DecisionOf(r.Context())
			usage = decision.Usage
		})))
		if !answer.Allowed || !slices.Equal(usage, want) {
			t.Errorf("got %+v and %+v", answer, usage)
		}
		body := ` {"rule":"api","key":"192.0.2.1/32","descriptors":{"plan":"pro"}`
		sent := []string{"/v1/check" + body + field + `,"usage":true}`, "/v1/refund" + body + `,"ageMs":0}`}
		if got := requests(); !slices.Equal(got, sent) {
			t.Errorf("got %q", got)
		}
	}
}

func TestOnlyLimitAllReplacesTheDecisionOfAnOuterOne(t *testing.T) {
	outer, _ := recording(t, Options{}, 200, allowedWith("["+month+"]"))
	inner, _ := recording(t, Options{}, 200, allowed)
	count := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		decision, _ := DecisionOf(r.Context())
		fmt.Fprint(w, len(decision.Usage))
	})
	requestOf := func(*http.Request) Request { return withUsage(Check{Key: "ada"}) }
	for want, handler := range map[string]http.Handler{"1": inner.Limit("b")(count), "0": inner.LimitAll(requestOf)(count)} {
		if got := get(context.Background(), outer.LimitAll(requestOf)(handler)); got.Body.String() != want {
			t.Errorf("got %s, want %s", got.Body, want)
		}
	}
}

func TestAUsageHasItsGrantAndTheEndedPeriod(t *testing.T) {
	more := `,"granted":50,"previous":{"used":7,"start":"2026-12-01T00:00:00.000Z","end":"2027-01-01T00:00:00.000Z"}}`
	client, _ := recording(t, Options{}, 200, allowedWith("["+strings.Replace(month, "}", more, 1)+"]"))
	decision, _ := client.CheckAll(context.Background(), withUsage(Check{}))
	start := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	want := EndedPeriod{Used: 7, Start: start, End: start.AddDate(0, 1, 0)}
	if got := decision.Usage[0]; got.Granted != 50 || got.Previous != want {
		t.Errorf("got %+v", got)
	}
}

func TestAMalformedUsageIsAFailure(t *testing.T) {
	for _, usage := range []string{`7`, `[7]`, `[{}]`, `[{"renews":7}]`} {
		keys := `,"keys":[{"key":"ada","consistency":"exact","usage":` + usage + `}]`
		client, _ := recording(t, Options{}, 200, allowedWith(usage+keys))
		answer, _ := client.CheckAll(context.Background(), withUsage(Check{}))
		read, err := client.Usage(context.Background(), UsageQuestion{Keys: []UsageKey{{Key: "ada"}}})
		var failure *Failure
		if answer.Failure == nil || read != nil || !errors.As(err, &failure) || failure.Code != "bad_answer" {
			t.Errorf("%s: got %+v, and %+v, %v", usage, answer, read, err)
		}
	}
}
