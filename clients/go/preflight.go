package weir

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// A page can send all its preflights before its first request.
	preflightAllowance = 1000
	// Each request address has the preflights of this many clients, whatever its keys are.
	preflightShares = 5
	// With more addresses, the next minute begins early. A shared count would let a flood refuse them all.
	maxPreflightAddresses = 10_000
)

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
	var all, plain []Check
	for _, check := range request.Checks {
		check.Cost, check.MaxWait = Tokens(0), 0
		if key, ok := keyOf(r, check); ok && key != "" {
			check.Key = key
		} else {
			check = Check{Rule: check.Rule, Key: address, Cost: check.Cost}
		}
		if !slices.ContainsFunc(all, check.sharesCount) {
			all, plain = append(all, check), append(plain, Check{Rule: check.Rule, Key: check.Key, Cost: check.Cost})
		}
	}
	request.Checks = all
	reply, err := l.client.send(ctx, checkCall(request))
	// A preflight lacks the headers from which applications get descriptors and limits.
	if err != nil {
		request.Checks = plain
		reply, err = l.client.send(ctx, checkCall(request))
	}
	// The request that follows reports any other error.
	rule := all[0].Rule
	decision := Decision{Answer: Answer{Allowed: true, Rule: rule, Reason: "fallback_open"}}
	if err == nil {
		decision = request.withSteps(l.client.conclude(ctx, rule, reply.Decision))
	}
	// Only a block or a failure refuses a preflight. It has no credentials, so its plan says nothing.
	if !decision.Allowed && (decision.Failure != nil || reply.isBlock) {
		return decision
	}
	decision.Allowed, decision.RetryAfter = true, 0
	decision.Header.Del("Retry-After")
	if wait := l.preflights.take(all, r.RemoteAddr); wait > 0 {
		l.warnOnce(ctx, &l.warnedOfPreflights, "weir: a client sends too many preflights, and gets 429: put the CORS handler before the limit", "rule", rule)
		decision = Decision{Answer: Answer{Rule: rule, Reason: "over_limit", RetryAfter: wait}}
	}
	return decision
}

func (c Check) sharesCount(other Check) bool { return c.Rule == other.Rule && c.Key == other.Key }

// preflightCounts gives each address 1,000 preflights a minute, and one more for each of its requests that passes.
type preflightCounts struct {
	mutex          sync.Mutex
	used           map[string]int // by request address and client
	totals, earned map[string]int // by request address
	end            time.Time
}

func (p *preflightCounts) earn(address string) {
	network, _ := AddressKey(address)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.renew()
	p.earned[network]++
}

// take counts a preflight, or returns for how long it is refused.
func (p *preflightCounts) take(checks []Check, address string) (wait time.Duration) {
	network, _ := AddressKey(address)
	client := network + " " + cmp.Or(addressInKeys(checks), network)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	left := p.renew()
	share := preflightAllowance + p.earned[network]
	if p.used[client] >= share || p.totals[network] >= preflightShares*share {
		return left
	}
	p.used[client]++
	p.totals[network]++
	return 0
}

// renew begins the next minute if it is due. It returns the time until the minute ends.
func (p *preflightCounts) renew() time.Duration {
	now := time.Now()
	if !now.Before(p.end) || max(len(p.totals), len(p.earned)) > maxPreflightAddresses {
		p.used, p.totals, p.earned = map[string]int{}, map[string]int{}, map[string]int{}
		p.end = now.Add(time.Minute)
	}
	// Clients can choose their keys, so many keys must not renew the totals.
	if len(p.used) > maxPreflightAddresses {
		clear(p.used)
	}
	return p.end.Sub(now)
}

// addressInKeys returns the first key that is an address. Behind a proxy, only a key has that of the client.
func addressInKeys(checks []Check) string {
	for _, check := range checks {
		address, _, _ := strings.Cut(check.Key, "/")
		if network, ok := AddressKey(address); ok {
			return network
		}
	}
	return ""
}
