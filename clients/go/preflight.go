package weir

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
)

// A preflight counts apart, under its address, and each request that passes returns one.
// So a handler for all methods gets no more preflights than requests, and browsers lose nothing.
const preflightPrefix, keylessPrefix = "preflight:", "preflight-keyless:"

// isPreflight says whether a request looks like a browser's question for permission. Any client can send one.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.ContentLength == 0 &&
		r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

type preflightKind struct{ rule, prefix string }

// servePreflight first asks whether a key is blocked, and then counts the preflight.
func (h *limitedHandler) servePreflight(w http.ResponseWriter, r *http.Request, request Request) {
	ctx := h.checkContext(r, false)
	address, _ := AddressKey(r.RemoteAddr)
	var asked, counted []Check
	for _, check := range request.Checks {
		key, _ := keyOf(r, check)
		// A preflight without its key lacks the credentials, on which descriptors and limits depend, too.
		hasKnownLimit := key != "" || len(check.Descriptors) == 0 && len(check.Limits) == 0
		own, prefix := check, preflightPrefix
		if check.Key = key; key == "" {
			check, prefix = Check{Rule: check.Rule, Key: address}, keylessPrefix
		}
		own.Key = prefix + cmp.Or(address, key)
		if hasKnownLimit && own.Key != prefix && !slices.ContainsFunc(counted, own.sharesCount) {
			counted = append(counted, own)
		}
		if check.Cost, check.MaxWait = Tokens(0), 0; !slices.ContainsFunc(asked, check.sharesCount) {
			asked = append(asked, check)
		}
	}
	request.Checks = asked
	h.noteAddressKeys(r, []Check{{Key: address}})
	decision := h.askForBlocks(ctx, request)
	if !h.admit(w, r, request, decision, nil) {
		return
	}
	if decision.Failure != nil {
		counted = nil
	}
	for _, check := range counted {
		if check.Cost != nil && *check.Cost < 1 {
			check.Cost = Tokens(1) // It may be the size of the body.
		}
		own, taken, err := h.decide(h.checkContext(r, check.MaxWait > 0), Request{Checks: []Check{check}})
		if err != nil || taken.Failure != nil {
			continue
		}
		prefix, _, _ := strings.Cut(check.Key, ":")
		h.preflights.Store(preflightKind{check.Rule, prefix + ":"}, own.Checks[0])
		if taken.Reason == "over_limit" {
			h.admit(w, r, own, taken, nil)
			return
		}
		defer h.client.release(ctx, own, taken)
	}
	h.run(w, r, decision)
}

// askForBlocks refuses only for a block or a failure. A preflight has no credentials, so its plan says nothing.
func (l *limit) askForBlocks(ctx context.Context, request Request) Decision {
	reply, err := l.client.send(ctx, checkCall(request))
	// A preflight lacks the headers from which applications get descriptors and limits.
	if err != nil {
		request.Checks = slices.Clone(request.Checks)
		for index := range request.Checks {
			request.Checks[index].Descriptors, request.Checks[index].Limits = nil, nil
		}
		reply, err = l.client.send(ctx, checkCall(request))
	}
	// The request that follows reports any other error.
	rule := request.Checks[0].Rule
	if err != nil {
		return Decision{Allowed: true, Rule: rule, Reason: "fallback_open"}
	}
	decision := request.withSteps(l.client.conclude(ctx, rule, reply.Decision))
	if rest, ok := request.without(decision); ok {
		return l.askForBlocks(ctx, rest)
	}
	if decision.Failure == nil && !reply.isBlock {
		decision.Allowed, decision.RetryAfter, decision.Header = true, 0, nil
	}
	return decision
}

// returnPreflights is for a request that a node has decided, or that has no checks. It ignores errors.
func (l *limit) returnPreflights(r *http.Request, checks []Check, passes bool) {
	if r.Header.Get("Origin") == "" {
		return
	}
	l.preflights.Range(func(key, value any) bool {
		kind, last := key.(preflightKind), value.(Check)
		sender, hasAddress := AddressKey(r.RemoteAddr)
		if at := slices.IndexFunc(checks, func(check Check) bool { return check.Rule == kind.rule }); !hasAddress && at >= 0 {
			sender = checks[at].Key
		}
		// One used-up key must not lock out the browsers of all keys at its address.
		hasKey := slices.ContainsFunc(checks, func(check Check) bool { return check.Rule == kind.rule && check.Key != "" })
		if passes || hasKey && kind.prefix == keylessPrefix {
			last.Key = kind.prefix + sender
			_, _ = l.client.Refund(context.WithoutCancel(r.Context()), last)
		}
		return true
	})
}

func (c Check) sharesCount(other Check) bool { return c.Rule == other.Rule && c.Key == other.Key }
