package weir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// A limit is what all handlers behind one middleware share.
type limit struct {
	Middleware
	// requestOf returns checks that may be changed.
	requestOf      func(*http.Request) Request
	sharesDecision bool
	learned        allowedOrigins
	// preflights has the last Check that a node has counted of each preflightKind.
	// If the CORS handler comes first, it stays empty, and requests return nothing.
	preflights sync.Map

	warnedOfOrigin, warnedOfPrivateProxy, warnedOfPublicProxy atomic.Bool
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
	if h.client.isOwnRequest(r) {
		writeProblem(w, problem{Status: http.StatusNotFound, Code: "not_a_node", Detail: "This is an application: give its client the address of a node."})
		return
	}
	switch request := h.requestOf(r); {
	case len(request.Checks) == 0:
		if !isPreflight(r) {
			h.returnPreflights(r, nil, true)
		}
		h.next.ServeHTTP(w, r)
		h.learned.learn(r, w.Header())
	case isPreflight(r):
		h.servePreflight(w, r, request)
	case h.writeAddressKeys(w, r, request.Checks):
		h.serve(w, r, request)
	}
}

// isOwnRequest says whether a client of Weir has sent the request to an address of c.
// Then that address is the application's own, and a check of the request would come back, too.
func (c *Client) isOwnRequest(r *http.Request) bool {
	return r.Header.Get("Weir-Timeout-Ms") != "" && slices.ContainsFunc(c.nodes, func(n *node) bool {
		return strings.HasPrefix(n.connector.fields, "Host: "+r.Host+"\r\n")
	})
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
			advice := fmt.Errorf("RemoteAddr is %q, as on a Unix socket: let your proxy send X-Forwarded-For, and %s", r.RemoteAddr, addressRemedy)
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
	h.noteAddressKeys(r, request.Checks)
	request, decision, err := h.decide(h.checkContext(r, request.maxWait() > 0), request)
	if err == nil {
		for _, check := range request.Checks {
			h.compareLimits(ctx, check)
		}
		if decision.Failure == nil {
			h.returnPreflights(r, request.Checks, decision.Allowed)
		}
	}
	if !h.admit(w, r, request, decision, err) {
		return
	}
	defer h.client.release(ctx, request, decision)
	if decision.Delay > 0 {
		advice := errors.New("set Check.MaxWait, or wait for the Delay of AnswerOf in the handler")
		h.client.log.print(ctx, slog.LevelWarn, "weir: requests start before their turn in a leaky bucket", decision.Rule, advice)
	}
	h.run(w, r, decision)
}

// decide returns the checks that the decision is about.
func (l *limit) decide(ctx context.Context, request Request) (Request, Decision, error) {
	decision, err := l.client.WaitAll(ctx, request)
	if rest, ok := request.without(decision); ok {
		return l.decide(ctx, rest)
	}
	return request, decision, err
}

// without removes what has made a request fail open, if that is a rule or its limits, and other checks remain.
// Otherwise a client that can cause such a check would switch off all others.
func (r Request) without(decision Decision) (rest Request, ok bool) {
	failure := decision.Failure
	if failure == nil || !failure.isOfRule() || !decision.Allowed {
		return r, false
	}
	rule := failure.rule(r.Checks[0].Rule)
	rest = Request{Usage: r.Usage}
	for _, check := range r.Checks {
		if check.Rule != rule {
			rest.Checks = append(rest.Checks, check)
		} else if failure.Code != "limits_not_accepted" {
			ok = true
		} else {
			ok, check.Limits = ok || check.Limits != nil, nil
			rest.Checks = append(rest.Checks, check)
		}
	}
	return rest, ok && len(rest.Checks) > 0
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

func (h *limitedHandler) writeError(w http.ResponseWriter, r *http.Request, checks []Check, err error) {
	var rules []string
	hasCosts := true
	for _, check := range checks {
		rules = append(rules, check.Rule)
		hasCosts = hasCosts && (check.Cost == nil || *check.Cost >= 0)
	}
	rule := strings.Join(rules, ", ")
	switch rejected, isRejected := errors.AsType[*RequestError](err); {
	case !isRejected:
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
