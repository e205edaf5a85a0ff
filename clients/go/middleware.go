package weir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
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

// A limit is what all handlers behind one middleware share.
type limit struct {
	Middleware
	// requestOf returns checks that may be changed.
	requestOf      func(*http.Request) Request
	sharesDecision bool
	learned        allowedOrigins
	preflights     preflightCounts
	// rulesWithPermits has the rules that have given a permit. RateLimit-Policy shows permits like a slow rate.
	rulesWithPermits sync.Map

	warnedOfOrigin, warnedOfPreflights atomic.Bool
}

// A limitedHandler is a handler behind the middleware.
type limitedHandler struct {
	*limit
	next http.Handler
}

func (m *Middleware) newLimit(sharesDecision bool, requestOf func(*http.Request) Request) func(http.Handler) http.Handler {
	shared := &limit{Middleware: *m, requestOf: requestOf, sharesDecision: sharesDecision}
	return func(next http.Handler) http.Handler { return &limitedHandler{shared, next} }
}

func (h *limitedHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch request := h.requestOf(r); {
	case len(request.Checks) == 0:
		h.next.ServeHTTP(w, r)
		h.learned.learn(r, w.Header())
	case isPreflight(r):
		decision, err := h.checkPreflight(h.checkContext(r, false), r, request)
		if h.admit(w, r, request, decision, err) {
			h.run(w, r, decision)
		}
	case h.writeAddressKeys(w, r, request.Checks):
		h.serve(w, r, request)
	}
}

// keyOf gives the client's address the form of [AddressKey]. ok is false if the key is an address that the client lacks.
func keyOf(r *http.Request, check Check) (key string, ok bool) {
	if check.Key != r.RemoteAddr && check.Key != hostOf(r.RemoteAddr) {
		return check.Key, true
	}
	return AddressKey(check.Key)
}

// writeAddressKeys returns false if it has responded.
func (h *limitedHandler) writeAddressKeys(w http.ResponseWriter, r *http.Request, checks []Check) (ok bool) {
	for index, check := range checks {
		if checks[index].Key, ok = keyOf(r, check); !ok {
			advice := fmt.Errorf("RemoteAddr is %q, as on a Unix socket: set Check.Key to the AddressKey of the address that your proxy sends", r.RemoteAddr)
			h.client.log.print(r.Context(), slog.LevelError, "weir: requests get status 400, because they have no client address", check.Rule, advice)
			h.allowReading(r, w.Header())
			detail := fmt.Sprintf("The request has no key for the limit %q: it has no client address.", check.Rule)
			writeProblem(w, problem{Status: http.StatusBadRequest, Code: "key_missing", Detail: detail})
			return false
		}
	}
	return true
}

func (l *limit) checkContext(r *http.Request, waits bool) context.Context {
	ctx := r.Context()
	if !waits {
		// A check that ends early would not learn of its permit.
		ctx = context.WithoutCancel(ctx)
	}
	if l.onFailure != "" {
		ctx = context.WithValue(ctx, onFailureKey{}, l.onFailure)
	}
	return ctx
}

func (h *limitedHandler) serve(w http.ResponseWriter, r *http.Request, request Request) {
	ctx := r.Context()
	decision, err := h.client.WaitAll(h.checkContext(r, request.maxWait() > 0), request)
	if err == nil {
		for _, check := range request.Checks {
			h.compareLimits(ctx, check)
		}
	}
	if !h.admit(w, r, request, decision, err) {
		return
	}
	defer h.client.release(ctx, request, decision)
	for _, step := range decision.Steps {
		if step.Permit {
			h.rulesWithPermits.LoadOrStore(step.Rule, true)
		}
	}
	if decision.Delay > 0 {
		advice := errors.New("set Check.MaxWait, or wait for the Delay of AnswerOf in the handler")
		h.client.log.print(ctx, slog.LevelWarn, "weir: requests start before their turn in a leaky bucket", decision.Rule, advice)
	}
	h.run(w, r, decision)
}

// admit writes the result of a check into the response. It returns false if it has responded.
func (h *limitedHandler) admit(w http.ResponseWriter, r *http.Request, request Request, decision Decision, err error) bool {
	addLimitFields(w.Header(), r, decision.Answer)
	if err == nil && decision.Allowed {
		return true
	}
	h.allowReading(r, w.Header())
	if err != nil {
		h.writeError(w, r, request.Checks, err)
	} else {
		exposeField(w.Header(), r, "Retry-After")
		writeRefusal(w, decision.Answer)
	}
	return false
}

func (h *limitedHandler) run(w http.ResponseWriter, r *http.Request, decision Decision) {
	ctx := r.Context()
	if h.sharesDecision {
		ctx = context.WithValue(ctx, decisionKey{}, decision)
	}
	inner := r.WithContext(context.WithValue(ctx, answerKey{}, decision.Answer))
	defer copyBack(r, inner)
	h.next.ServeHTTP(w, inner)
	h.learned.learn(r, w.Header())
}

func (l *limit) warnOnce(ctx context.Context, warned *atomic.Bool, message string, attributes ...any) {
	if !warned.Swap(true) {
		cmp.Or(l.client.options.Logger, slog.Default()).WarnContext(ctx, message, attributes...)
	}
}

// copyBack shows the callers of the middleware what the handler has changed in its copy of the request.
// net/http removes the files of an upload only by its own value, and logs and metrics read the pattern
// and the path values there. The latter are not exported, so only the whole value can be copied.
func copyBack(outer, inner *http.Request) {
	// Other goroutines may read a request that nothing changes.
	if changed := inner.WithContext(outer.Context()); !reflect.DeepEqual(changed, outer) {
		*outer = *changed
	}
}

// legacyRemaining is the value of X-RateLimit-Remaining, or the largest number if there is none.
func legacyRemaining(header http.Header) int64 {
	if text := header.Get("X-Ratelimit-Remaining"); text != "" {
		if remaining, err := strconv.ParseInt(text, 10, 64); err == nil {
			return remaining
		}
	}
	return math.MaxInt64
}

func addLimitFields(header http.Header, r *http.Request, answer Answer) {
	isOuterTighter := answer.Allowed && legacyRemaining(header) < legacyRemaining(answer.Header)
	for name, values := range answer.Header {
		if isOuterTighter && strings.HasPrefix(name, "X-Ratelimit") {
			continue
		}
		// The fields of the drafts are lists, with the items of all limits of the request.
		if earlier := header.Get(name); earlier != "" && strings.HasPrefix(name, "Ratelimit") {
			values = []string{earlier + ", " + strings.Join(values, ", ")}
		}
		header[name] = values
		exposeField(header, r, name)
	}
}

func (h *limitedHandler) writeError(w http.ResponseWriter, r *http.Request, checks []Check, err error) {
	var rejected *RequestError
	var rules []string
	hasCosts := true
	for _, check := range checks {
		rules = append(rules, check.Rule)
		hasCosts = hasCosts && (check.Cost == nil || *check.Cost >= 0)
	}
	rule := strings.Join(rules, ", ")
	switch {
	case !errors.As(err, &rejected):
		// The context has ended while the request waited.
		writeProblem(w, overloaded())
	case rejected.Code == "invalid_cost" && hasCosts:
		// Waiting does not help, so there is no Retry-After.
		detail := "The request costs more than the limit %q allows at once: send a smaller request, or ask for a higher limit."
		body := quotaExceeded(rule, fmt.Sprintf(detail, rule))
		body.ViolatedPolicies = rules
		writeProblem(w, body)
	default:
		h.client.log.print(r.Context(), slog.LevelError, "weir: requests get status 500", rule, err)
		writeProblem(w, problem{Status: http.StatusInternalServerError, Code: "internal", Detail: "The limit of this request is not set up correctly."})
	}
}
