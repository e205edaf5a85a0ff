package weir

import (
	"context"
	"math"
	"net/http"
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

var quotaAndWindow = regexp.MustCompile(`;q=(\d+);w=([1-9]\d*)`)

// isPreflight says whether a request looks like a browser's question for permission. Any client can send one.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.ContentLength == 0 &&
		r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

// checkPreflight checks with cost 0, and then counts the preflight in this process.
func (l *limit) checkPreflight(ctx context.Context, r *http.Request, request Request) (Decision, error) {
	address, hasAddress := AddressKey(r.RemoteAddr)
	if !hasAddress {
		address = "preflight"
	}
	var all, keyed []Check
	var counter string
	for _, check := range request.Checks {
		check.Cost, check.MaxWait = Tokens(0), 0
		if key, ok := keyOf(r, check); ok && key != "" {
			check.Key = key
			keyed = append(keyed, check)
		} else {
			// A browser does not send the headers that identify the user, so the rest of the check may be invalid.
			check = Check{Rule: check.Rule, Key: address, Cost: check.Cost}
		}
		if !slices.ContainsFunc(all, func(other Check) bool { return other.Rule == check.Rule && other.Key == check.Key }) {
			all, counter = append(all, check), counter+check.Rule+"\n"+check.Key+"\n"
		}
	}
	lacksKey := len(keyed) < len(request.Checks)
	decision, err := l.client.CheckAll(ctx, Request{Checks: all, Usage: request.Usage})
	// The request that follows reports the errors of checks without a key, where a browser can show them.
	if err != nil && len(keyed) == 0 {
		decision, err = Decision{Answer: Answer{Allowed: true, Rule: all[0].Rule, Reason: "key_missing"}}, nil
	} else if err != nil && lacksKey {
		decision, err = l.client.CheckAll(ctx, Request{Checks: keyed, Usage: request.Usage})
	}
	if !decision.Allowed {
		return decision, err
	}
	allowance := float64(sharedAllowance)
	if !lacksKey && !l.hasPermits.Load() {
		allowance = allowanceOf(decision.Header.Get("RateLimit-Policy"))
	}
	if wait := l.preflights.take(validKey(counter), allowance, time.Now()); wait > 0 {
		l.warnOnce(ctx, &l.warnedOfPreflights, "weir: a client sends too many preflights, and gets 429: put the CORS handler before the limit", "rule", decision.Rule)
		decision = Decision{Answer: Answer{Rule: decision.Rule, Reason: "over_limit", RetryAfter: wait}}
	}
	return decision, nil
}

// allowanceOf is a little more than the requests that the policies can allow within a minute.
func allowanceOf(policies string) float64 {
	var requests []float64
	for _, policy := range quotaAndWindow.FindAllStringSubmatch(policies, -1) {
		// The pattern admits only numbers.
		quota, _ := strconv.ParseFloat(policy[1], 64)
		seconds, _ := strconv.ParseFloat(policy[2], 64)
		requests = append(requests, quota*(1+math.Floor(minuteSeconds/seconds)))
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

// take returns 0 if it admits a preflight, or else the time until it does.
func (p *preflightCounts) take(key string, allowance float64, now time.Time) time.Duration {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if !now.Before(p.end) {
		p.counts, p.end = map[string]float64{}, now.Add(time.Minute)
	}
	if p.counts[key] == 0 && len(p.counts) >= maxPreflightKeys {
		key, allowance = "", sharedAllowance
	}
	if p.counts[key] >= allowance {
		return p.end.Sub(now)
	}
	p.counts[key]++
	return 0
}
