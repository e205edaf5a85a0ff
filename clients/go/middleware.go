package weir

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Limit returns a middleware that checks each request under a rule. It adds the RateLimit
// fields to all responses, and answers refused requests with 429 and a problem body.
// It returns the permit of a concurrency limit when the handler ends, also by a panic.
// Limit panics if the rule is empty.
//
// The handler gets the same ResponseWriter, so it can flush and hijack. The functions of customize also run
// for a CORS preflight. It counts apart from the requests, under the address of the client.
//
// The key is the address of the client. Each function of customize may change the check:
//
//	client.Limit("api", func(r *http.Request, check *weir.Check) {
//		check.Key = r.Header.Get("X-Api-Key")
//	})
func (c *Client) Limit(rule string, customize ...func(*http.Request, *Check)) func(http.Handler) http.Handler {
	return (&Middleware{client: c}).Limit(rule, customize...)
}

// LimitAll is like [Client.Limit], for several rules or with the usage. Its handlers also get [DecisionOf].
// The key r.RemoteAddr means the address of the client. A request without checks is not limited.
func (c *Client) LimitAll(requestOf func(r *http.Request) Request) func(http.Handler) http.Handler {
	return (&Middleware{client: c}).LimitAll(requestOf)
}

// MiddlewareOptions configure a [Middleware]. Write them with the names of their fields.
type MiddlewareOptions struct {
	// OnFailure decides while the limiter fails. Default: [Options.OnFailure].
	OnFailure FailureMode
	// Origins may read refusals if the CORS handler is behind the limit:
	// exact origins such as https://app.example.com, or * for all, without credentials.
	Origins []string
}

// A Middleware makes limits with options of their own. They use the connections of its client.
type Middleware struct {
	client    *Client
	onFailure FailureMode
	origins   []string
}

// Middleware returns a [Middleware], or an error if an option is invalid.
func (c *Client) Middleware(options MiddlewareOptions) (*Middleware, error) {
	if mode := options.OnFailure; mode != "" && mode != Open && mode != Closed {
		return nil, fmt.Errorf("weir: MiddlewareOptions.OnFailure is %q: choose weir.Open or weir.Closed, or leave it out", mode)
	}
	middleware := &Middleware{client: c, onFailure: options.OnFailure}
	for index, text := range options.Origins {
		origin, ok := parseOrigin(text)
		if !ok {
			return nil, fmt.Errorf("weir: MiddlewareOptions.Origins[%d] is %q: write an exact origin without a path, such as https://app.example.com, or only *", index, text)
		}
		middleware.origins = append(middleware.origins, origin)
	}
	return middleware, nil
}

// Limit is like [Client.Limit].
func (m *Middleware) Limit(rule string, customize ...func(*http.Request, *Check)) func(http.Handler) http.Handler {
	if strings.TrimSpace(rule) == "" {
		panic(`weir: the rule of Limit is empty: give the name of a rule, such as "api"`)
	}
	return m.newLimit(false, func(r *http.Request) Request {
		checks := []Check{{Rule: rule, Key: r.RemoteAddr}}
		for _, change := range customize {
			change(r, &checks[0])
		}
		return Request{Checks: checks}
	})
}

// LimitAll is like [Client.LimitAll].
func (m *Middleware) LimitAll(requestOf func(r *http.Request) Request) func(http.Handler) http.Handler {
	return m.newLimit(true, func(r *http.Request) Request {
		request := requestOf(r)
		request.Checks = slices.Clone(request.Checks)
		return request
	})
}

type (
	answerKey   struct{}
	decisionKey struct{}
	// onFailureKey has the FailureMode of a limit, only in the context of its own check.
	onFailureKey struct{}
)

// AnswerOf returns the answer that has let a request pass, from the context of the request.
func AnswerOf(ctx context.Context) (answer Answer, ok bool) {
	answer, ok = ctx.Value(answerKey{}).(Answer)
	return answer, ok
}

// DecisionOf returns the decision of the innermost [Client.LimitAll], from the context of the request.
func DecisionOf(ctx context.Context) (decision Decision, ok bool) {
	decision, ok = ctx.Value(decisionKey{}).(Decision)
	return decision, ok
}
