package weir

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Limit returns a middleware that checks each request under a rule. It adds the RateLimit
// fields to all responses, and answers refused requests with 429 and a problem body.
// It returns the permit of a concurrency limit when the handler ends, also by a panic.
//
// The key is the address of the client. Each function of customize may change the check:
//
//	client.Limit("api", func(r *http.Request, check *weir.Check) {
//		check.Key = r.Header.Get("X-Api-Key")
//	})
func (c *Client) Limit(rule string, customize ...func(*http.Request, *Check)) func(http.Handler) http.Handler {
	return c.limit(rule, false, customize)
}

// LimitWithUsage is like [Client.Limit], and its handlers also get [UsageOf].
func (c *Client) LimitWithUsage(rule string, customize ...func(*http.Request, *Check)) func(http.Handler) http.Handler {
	return c.limit(rule, true, customize)
}

func (c *Client) limit(rule string, usage bool, customize []func(*http.Request, *Check)) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			check := Check{Rule: rule, Key: r.RemoteAddr}
			for _, change := range customize {
				change(r, &check)
			}
			// A browser sends its preflight without the headers that identify the user.
			if check.Key == "" && r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != "" {
				next.ServeHTTP(w, r)
				return
			}
			if check.Key == r.RemoteAddr || check.Key == hostOf(r.RemoteAddr) {
				var ok bool
				if check.Key, ok = AddressKey(check.Key); !ok {
					detail := fmt.Sprintf("The request has no key for the limit %q: it has no client address.", check.Rule)
					writeProblem(w, problem{Status: http.StatusBadRequest, Code: "key_missing", Detail: detail})
					return
				}
			}
			c.serve(w, r, check, usage, next)
		})
	}
}

type (
	answerKey  struct{}
	usageOfKey struct{}
)

// AnswerOf returns the answer that has let a request pass, from the context of the request.
func AnswerOf(ctx context.Context) (answer Answer, ok bool) {
	answer, ok = ctx.Value(answerKey{}).(Answer)
	return answer, ok
}

// UsageOf returns [AnswerWithUsage.Usage] of the innermost [Client.LimitWithUsage],
// from the context of the request. Without such a middleware it is nil.
func UsageOf(ctx context.Context) []LimitUsage {
	usage, _ := ctx.Value(usageOfKey{}).([]LimitUsage)
	return usage
}

func (c *Client) serve(w http.ResponseWriter, r *http.Request, check Check, usage bool, next http.Handler) {
	ctx := r.Context()
	var answer AnswerWithUsage
	var err error
	if check.MaxWait > 0 {
		answer, err = c.wait(ctx, checkPath, check, usage)
	} else {
		// A check that ends early would not learn of its permit.
		answer, err = c.check(context.WithoutCancel(ctx), check, usage)
	}
	if err != nil {
		c.writeError(w, r, check, err)
		return
	}
	if answer.Failure != nil {
		c.log.print(ctx, slog.LevelWarn, "weir: OnFailure decides requests", check.Rule, answer.Failure)
	}
	for name, values := range answer.Header {
		// The fields of the drafts are lists, with the items of all limits of the request.
		if earlier := w.Header().Get(name); earlier != "" && strings.HasPrefix(name, "Ratelimit") {
			values = []string{earlier + ", " + strings.Join(values, ", ")}
		}
		w.Header()[name] = values
	}
	if !answer.Allowed {
		writeRefusal(w, answer.Answer)
		return
	}
	if answer.Delay > 0 {
		advice := errors.New("set Check.MaxWait, or wait for the Delay of AnswerOf in the handler")
		c.log.print(ctx, slog.LevelWarn, "weir: requests start before their turn in a leaky bucket", check.Rule, advice)
	}
	defer c.release(ctx, check, answer.Answer)
	if usage {
		ctx = context.WithValue(ctx, usageOfKey{}, answer.Usage)
	}
	next.ServeHTTP(w, r.WithContext(context.WithValue(ctx, answerKey{}, answer.Answer)))
}

// problem is a body as in RFC 9457.
type problem struct {
	Type             string   `json:"type"`
	Title            string   `json:"title"`
	Status           int      `json:"status"`
	Code             string   `json:"code"`
	Detail           string   `json:"detail"`
	ViolatedPolicies []string `json:"violated-policies,omitempty"`
	RetryAfterMs     int64    `json:"retryAfterMs,omitempty"`
}

const problemTypes = "https://iana.org/assignments/http-problem-types#"

func quotaExceeded(policy, detail string) problem {
	return problem{
		Type: problemTypes + "quota-exceeded", Title: "Quota Exceeded", Status: http.StatusTooManyRequests,
		Code: "quota_exceeded", Detail: detail, ViolatedPolicies: []string{policy},
	}
}

func overloaded() problem {
	return problem{
		Type: problemTypes + "temporary-reduced-capacity", Title: "Temporary Reduced Capacity",
		Status: http.StatusServiceUnavailable, Code: "overloaded", Detail: "Requests cannot be counted at the moment: retry later.",
	}
}

func writeRefusal(w http.ResponseWriter, answer Answer) {
	seconds := max(1, int64(math.Ceil(answer.RetryAfter.Seconds())))
	policy := answer.Rule
	if quoted, err := strconv.QuotedPrefix(answer.Header.Get("RateLimit")); err == nil {
		policy, _ = strconv.Unquote(quoted)
	}
	body := quotaExceeded(policy, fmt.Sprintf("The limit %q is used up: retry in %d s.", policy, seconds))
	switch answer.Reason {
	case "blocked":
		body = quotaExceeded(policy, fmt.Sprintf("The limit %q allows no request: retry in %d s.", policy, seconds))
	case "partition_share", "partition_closed":
		// The client may have tokens left. The service cannot hand them out while its nodes are split.
		detail := "The service cannot admit more requests under the limit %q at the moment: retry in %d s."
		body = quotaExceeded(policy, fmt.Sprintf(detail, policy, seconds))
	case "overloaded":
		body = overloaded()
	}
	body.RetryAfterMs = answer.RetryAfter.Milliseconds()
	w.Header().Set("Retry-After", strconv.FormatInt(seconds, 10))
	writeProblem(w, body)
}

func (c *Client) writeError(w http.ResponseWriter, r *http.Request, check Check, err error) {
	var rejected *RequestError
	switch {
	case !errors.As(err, &rejected):
		// The context has ended while the request waited.
		writeProblem(w, overloaded())
	case rejected.Code == "invalid_cost" && (check.Cost == nil || *check.Cost > 0):
		// Waiting does not help, so there is no Retry-After.
		detail := "The request costs more than the limit %q allows at once: send a smaller request, or ask for a higher limit."
		writeProblem(w, quotaExceeded(check.Rule, fmt.Sprintf(detail, check.Rule)))
	default:
		c.log.print(r.Context(), slog.LevelError, "weir: requests get status 500", check.Rule, err)
		writeProblem(w, problem{Status: http.StatusInternalServerError, Code: "internal", Detail: "The limit of this request is not set up correctly."})
	}
}

func writeProblem(w http.ResponseWriter, body problem) {
	body.Type = cmp.Or(body.Type, "about:blank")
	body.Title = cmp.Or(body.Title, http.StatusText(body.Status))
	w.Header().Set("Content-Type", "application/problem+json; charset=utf-8")
	w.WriteHeader(body.Status)
	// An error means that the client is gone.
	_ = json.NewEncoder(w).Encode(body)
}

// A throttledLog prints each message at most once a minute.
type throttledLog struct {
	logger  *slog.Logger
	printed sync.Map // From the message to its last time.
}

func (l *throttledLog) print(ctx context.Context, level slog.Level, message, rule string, cause error) {
	if last, ok := l.printed.Load(message); ok && time.Since(last.(time.Time)) < time.Minute {
		return
	}
	l.printed.Store(message, time.Now())
	cmp.Or(l.logger, slog.Default()).Log(ctx, level, message, "rule", rule, "cause", cause)
}
