package weir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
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
	return c.limit(false, func(r *http.Request) Request {
		checks := []Check{{Rule: rule, Key: r.RemoteAddr}}
		for _, change := range customize {
			change(r, &checks[0])
		}
		return Request{Checks: checks}
	})
}

// LimitAll is like [Client.Limit], for several rules or with the usage. Its handlers also get [DecisionOf].
// The key r.RemoteAddr means the address of the client. A request without checks is not limited.
func (c *Client) LimitAll(requestOf func(r *http.Request) Request) func(http.Handler) http.Handler {
	return c.limit(true, func(r *http.Request) Request {
		request := requestOf(r)
		request.Checks = slices.Clone(request.Checks)
		return request
	})
}

type (
	answerKey   struct{}
	decisionKey struct{}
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

// A limitedHandler is a handler behind the middleware.
type limitedHandler struct {
	client *Client
	// requestOf returns checks that may be changed.
	requestOf      func(*http.Request) Request
	sharesDecision bool
	next           http.Handler
	origins        *allowedOrigins
}

func (c *Client) limit(sharesDecision bool, requestOf func(*http.Request) Request) func(http.Handler) http.Handler {
	origins := &allowedOrigins{}
	return func(next http.Handler) http.Handler {
		return &limitedHandler{client: c, requestOf: requestOf, sharesDecision: sharesDecision, next: next, origins: origins}
	}
}

func (h *limitedHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request, isPreflight := h.requestOf(r), isPreflight(r)
	if isPreflight {
		// A browser sends its preflight without the headers that identify the user.
		request.Checks = slices.DeleteFunc(request.Checks, func(check Check) bool { return check.Key == "" })
	}
	switch {
	case len(request.Checks) == 0 && isPreflight:
		h.passPreflight(w, r)
	case len(request.Checks) == 0:
		h.next.ServeHTTP(w, r)
	case !h.writeAddressKeys(w, r, request.Checks):
	case isPreflight && r.Header.Get("Origin") != "":
		h.servePreflight(w, r, request)
	default:
		h.serve(w, r, request)
	}
}

// writeAddressKeys gives the client's address the form of [AddressKey]. It returns false if it has responded.
func (h *limitedHandler) writeAddressKeys(w http.ResponseWriter, r *http.Request, checks []Check) (ok bool) {
	for index, check := range checks {
		if check.Key != r.RemoteAddr && check.Key != hostOf(r.RemoteAddr) {
			continue
		}
		if checks[index].Key, ok = AddressKey(check.Key); !ok {
			advice := fmt.Errorf("RemoteAddr is %q, as on a Unix socket: set Check.Key to the AddressKey of the address that your proxy sends", r.RemoteAddr)
			h.client.log.print(r.Context(), slog.LevelError, "weir: requests get status 400, because they have no client address", check.Rule, advice)
			h.origins.allow(r, w.Header())
			detail := fmt.Sprintf("The request has no key for the limit %q: it has no client address.", check.Rule)
			writeProblem(w, problem{Status: http.StatusBadRequest, Code: "key_missing", Detail: detail})
			return false
		}
	}
	return true
}

func (h *limitedHandler) serve(w http.ResponseWriter, r *http.Request, request Request) {
	decision, ok := h.admit(w, r, request)
	if !ok {
		return
	}
	ctx := r.Context()
	defer h.client.release(ctx, request, decision)
	addLimitFields(w.Header(), r, decision.Header)
	if decision.Delay > 0 {
		advice := errors.New("set Check.MaxWait, or wait for the Delay of AnswerOf in the handler")
		h.client.log.print(ctx, slog.LevelWarn, "weir: requests start before their turn in a leaky bucket", decision.Rule, advice)
	}
	if h.sharesDecision {
		ctx = context.WithValue(ctx, decisionKey{}, decision)
	}
	inner := r.WithContext(context.WithValue(ctx, answerKey{}, decision.Answer))
	defer copyBack(r, inner)
	h.next.ServeHTTP(w, inner)
	h.origins.learn(r, w.Header())
}

// admit asks the limiter. It returns false if it has responded.
func (h *limitedHandler) admit(w http.ResponseWriter, r *http.Request, request Request) (_ Decision, ok bool) {
	ctx := r.Context()
	if request.maxWait() <= 0 {
		// A check that ends early would not learn of its permit.
		ctx = context.WithoutCancel(ctx)
	}
	decision, err := h.client.WaitAll(ctx, request)
	if err == nil && decision.Allowed {
		return decision, true
	}
	h.origins.allow(r, w.Header())
	if err != nil {
		h.writeError(w, r, request.Checks, err)
	} else {
		addLimitFields(w.Header(), r, decision.Header)
		exposeField(w.Header(), r, "Retry-After")
		writeRefusal(w, decision.Answer)
	}
	return decision, false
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

func addLimitFields(header http.Header, r *http.Request, fields http.Header) {
	for name, values := range fields {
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
