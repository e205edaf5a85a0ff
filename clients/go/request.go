package weir

import (
	"context"
	"time"
)

// A Request has checks that get one verdict: all take their tokens, or none does.
type Request struct {
	// Checks has 1 to 8 elements. Their longest MaxWait and SettleWithin apply to all.
	Checks []Check
	// Usage asks for [Decision.Usage].
	Usage bool
}

// A Decision is the verdict on a [Request].
type Decision struct {
	// Answer has the numbers of the longest refusal, or else of the check with the fewest tokens left.
	Answer
	// Steps has the answer of each check, in their order. It is nil if the limiter fails.
	Steps []Answer
	// Used is what the key has used of the tightest limit. It means nothing if Usage is nil.
	Used int64
	// Usage has each limit of each check, if the request asks for it. It is empty if the keys are unlimited
	// or blocked. It is nil if the limiter fails, or if no node with the counts of a key has answered.
	Usage []LimitUsage

	// permitTime is when the answer with a permit has arrived.
	permitTime time.Time
}

// CheckAll is like [Client.Check], for several rules or with the usage.
func (c *Client) CheckAll(ctx context.Context, request Request) (Decision, error) {
	if len(request.Checks) == 0 {
		return Decision{}, noChecks()
	}
	decision, err := c.check(ctx, request)
	return request.withSteps(decision), err
}

// WaitAll is like [Client.Wait], for several rules or with the usage.
func (c *Client) WaitAll(ctx context.Context, request Request) (Decision, error) {
	if request.maxWait() <= 0 {
		return c.CheckAll(ctx, request)
	}
	decision, err := c.wait(ctx, checkPath, request)
	return request.withSteps(decision), err
}

// ReserveAll is like [Client.Reserve], for several rules or with the usage.
func (c *Client) ReserveAll(ctx context.Context, request Request) (decision Decision, err error) {
	switch {
	case len(request.Checks) == 0:
		err = noChecks()
	case request.maxWait() > 0:
		decision, err = c.wait(ctx, reservePath, request)
	default:
		decision, err = c.decide(ctx, call{path: reservePath, body: request.body()})
	}
	return request.withSteps(decision), err
}

// SettleAll is like [Client.Settle], with the actual costs by the names of the rules.
// Other rules keep their reserved cost, and all permits return.
func (c *Client) SettleAll(ctx context.Context, reservation string, costs map[string]int) (Decision, error) {
	if costs == nil {
		costs = map[string]int{}
	}
	return c.settle(ctx, requestBody{Reservation: reservation, Costs: &costs})
}

func noChecks() error {
	return &RequestError{Code: "invalid_request", Detail: "Request.Checks is empty: list at least one check."}
}

func (r Request) maxWait() (longest time.Duration) {
	for _, check := range r.Checks {
		longest = max(longest, check.MaxWait)
	}
	return longest
}

// body does not use "all" for one check, whose answer would repeat itself as a step.
func (r Request) body() (body requestBody) {
	if len(r.Checks) == 1 {
		body = r.Checks[0].step()
	} else {
		for _, check := range r.Checks {
			body.All = append(body.All, check.step())
		}
	}
	for _, check := range r.Checks {
		body.ForMs = max(body.ForMs, check.SettleWithin.Milliseconds())
	}
	body.MaxWaitMs, body.Usage = r.maxWait().Milliseconds(), r.Usage
	return body
}

// withSteps adds the only step to a node's decision on one check.
func (r Request) withSteps(decision Decision) Decision {
	if len(r.Checks) == 1 && decision.Header != nil {
		decision.Steps = []Answer{decision.Answer}
	}
	return decision
}
