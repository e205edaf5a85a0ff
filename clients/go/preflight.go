package weir

import (
	"context"
	"maps"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	sparePreflights = 10
	// sharedAllowance applies if no rate is known, or if many users may share the count.
	sharedAllowance  = 1000
	maxPreflightKeys = 10_000
)

// policyItem has the rule, quota and window of an item such as "login/2";q=30;w=3600.
var policyItem = regexp.MustCompile(`"([^"]*?)(?:/\w+)?";q=(\d+);w=([1-9]\d*)`)

// isPreflight says whether a request looks like a browser's question for permission. Any client can send one.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.ContentLength == 0 &&
		r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

// checkPreflight checks with cost 0, and then counts the preflight in this process.
func (l *limit) checkPreflight(ctx context.Context, r *http.Request, request Request) Decision {
	address, hasAddress := AddressKey(r.RemoteAddr)
	if !hasAddress {
		address = "preflight"
	}
	var all, plain, keyless []Check
	for _, check := range request.Checks {
		check.Cost, check.MaxWait = Tokens(0), 0
		if key, ok := keyOf(r, check); ok && key != "" {
			check.Key = key
		} else {
			check = Check{Rule: check.Rule, Key: address, Cost: check.Cost}
			keyless = append(keyless, check)
		}
		if !slices.ContainsFunc(all, check.sharesCount) {
			all, plain = append(all, check), append(plain, Check{Rule: check.Rule, Key: check.Key, Cost: check.Cost})
		}
	}
	decision, err := l.client.CheckAll(ctx, Request{Checks: all, Usage: request.Usage})
	// A preflight lacks the headers from which applications get descriptors and limits.
	if err != nil {
		decision, err = l.client.CheckAll(ctx, Request{Checks: plain, Usage: request.Usage})
	}
	// The request that follows reports any other error.
	if err != nil {
		decision = Decision{Answer: Answer{Allowed: true, Rule: all[0].Rule, Reason: "fallback_open"}}
	}
	// Only a block or a failure refuses a preflight. Without credentials, it may be in the wrong tier.
	if !decision.Allowed && (decision.Failure != nil || isBlocked(decision.Answer) || slices.ContainsFunc(decision.Steps, isBlocked)) {
		return decision
	}
	decision.Allowed, decision.RetryAfter = true, 0
	decision.Header.Del("Retry-After")
	rule, wait := l.preflights.take(all, time.Now(), func(check Check) float64 {
		if _, hasPermits := l.rulesWithPermits.Load(check.Rule); hasPermits || slices.ContainsFunc(keyless, check.sharesCount) {
			return sharedAllowance
		}
		return allowanceOf(check.Rule, decision.Header.Get("RateLimit-Policy"))
	})
	if wait > 0 {
		l.warnOnce(ctx, &l.warnedOfPreflights, "weir: a client sends too many preflights, and gets 429: put the CORS handler before the limit", "rule", rule)
		decision = Decision{Answer: Answer{Rule: rule, Reason: "over_limit", RetryAfter: wait}}
	}
	return decision
}

func isBlocked(answer Answer) bool { return answer.Reason == "blocked" }

func (c Check) sharesCount(other Check) bool { return c.Rule == other.Rule && c.Key == other.Key }

// allowanceOf is a little more than the requests that the policies of a rule can allow within a minute.
func allowanceOf(rule, policies string) float64 {
	var requests []float64
	for _, policy := range policyItem.FindAllStringSubmatch(policies, -1) {
		if policy[1] == rule || policy[1] == url.PathEscape(rule) {
			// The pattern admits only numbers.
			quota, _ := strconv.ParseFloat(policy[2], 64)
			seconds, _ := strconv.ParseFloat(policy[3], 64)
			requests = append(requests, quota*(1+math.Floor(minuteSeconds/seconds)))
		}
	}
	if requests == nil {
		return sharedAllowance
	}
	return sparePreflights + slices.Min(requests)
}

// preflightCounts has the admitted preflights of each key in the minute before end.
type preflightCounts struct {
	mutex  sync.Mutex
	counts map[string]float64
	end    time.Time
}

// take counts a preflight for all its checks. Or it returns the rule that refuses it, and for how long.
func (p *preflightCounts) take(checks []Check, now time.Time, allowanceOf func(Check) float64) (rule string, wait time.Duration) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if !now.Before(p.end) {
		p.counts, p.end = map[string]float64{}, now.Add(time.Minute)
	}
	raised := map[string]float64{}
	for _, check := range checks {
		key, allowance := check.Rule+" "+validKey(check.Key), allowanceOf(check)
		if p.counts[key] == 0 && len(p.counts) >= maxPreflightKeys {
			key, allowance = "", sharedAllowance
		}
		if p.counts[key] >= allowance {
			return check.Rule, p.end.Sub(now)
		}
		raised[key] = p.counts[key] + 1
	}
	maps.Copy(p.counts, raised)
	return "", 0
}
