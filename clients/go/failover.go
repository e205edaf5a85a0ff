package weir

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// After this many failures in a row, calls do not wait for a node.
	breakerFailures = 5
	probeInterval   = time.Second
)

// A call is a request that any node can answer.
type call struct {
	path string
	body requestBody
	// repeatable lets another node be asked although the first may have executed the call.
	repeatable bool
	// hold is how long a node may hold the call until its turn.
	hold time.Duration
}

// A reply is the result of any call.
type reply struct {
	AnswerWithUsage
	// keys is all that a call of usagePath returns.
	keys []KeyUsage
}

func failed(failure *Failure) (r reply) {
	r.Failure = failure
	return r
}

// send asks one node after the other, until one answers or the deadline passes.
// If none answers, the answer has only Failure.
func (c *Client) send(ctx context.Context, call call) (reply, error) {
	if err := ctx.Err(); err != nil {
		return reply{}, err
	}
	end := time.Now().Add(c.options.Deadline + call.hold)
	var failure *Failure
	var tooOld error
	for nodes := c.healthyNodes(call); len(nodes) > 0; nodes = nodes[1:] {
		rest := time.Until(end)
		isRetry := failure != nil || tooOld != nil
		if isRetry && rest < time.Millisecond {
			break
		}
		if isRetry && call.hold > 0 {
			call.body.MaxWaitMs = max(0, rest-c.options.Deadline).Milliseconds()
		}
		body, err := json.Marshal(call.body)
		if err != nil {
			return reply{}, &RequestError{Code: "invalid_limits", Detail: fmt.Sprintf("Check.Limits is not JSON: %v", err)}
		}
		answer, err := nodes[0].ask(ctx, call, body, rest, len(nodes) > 1)
		if answer.Failure != nil && ctx.Err() != nil {
			// The caller has given up, which says nothing about the node.
			return reply{}, ctx.Err()
		}
		nodes[0].breaker.record(time.Now(), answer.Failure)
		if rejected, ok := err.(*RequestError); ok && rejected.Code == nodeTooOld {
			tooOld = err
			continue
		}
		if answer.Failure == nil {
			return answer, err
		}
		answer.Failure.MayBeCounted = answer.Failure.MayBeCounted || failure != nil && failure.MayBeCounted
		if failure = answer.Failure; failure.MayBeCounted && !call.repeatable {
			break
		}
	}
	// A missing upgrade must not look like a failure, which OnFailure may let pass.
	// But the error says that nothing was counted.
	if tooOld != nil && (failure == nil || !failure.MayBeCounted) {
		return reply{}, tooOld
	}
	if failure == nil {
		failure = &Failure{Code: "circuit_open", Detail: "The limiter failed recently, so it was not asked."}
	}
	return failed(failure), nil
}

// healthyNodes lists the nodes to ask. Each call begins with another one.
func (c *Client) healthyNodes(call call) []*node {
	now := time.Now()
	nodes := make([]*node, 0, len(c.nodes))
	for _, node := range c.nodes {
		if ask, probe := node.breaker.permit(now); ask {
			nodes = append(nodes, node)
		} else if probe {
			go c.probe(node, call.body)
		}
	}
	if len(nodes) < 2 {
		return nodes
	}
	first := c.turn.Add(1) - 1
	first %= uint64(len(nodes))
	return slices.Concat(nodes[first:], nodes[:first])
}

// probe finds out whether a node is back, with a check that takes nothing.
// An error of the caller is an answer, too.
func (c *Client) probe(node *node, like requestBody) {
	body, _ := json.Marshal(requestBody{Rule: like.Rule, Key: like.Key, Cost: Tokens(0)})
	answer, _ := node.ask(context.Background(), call{path: checkPath, repeatable: true}, body, c.options.Deadline, false)
	node.breaker.record(time.Now(), answer.Failure)
}

// retryIn is the time until a node is asked again.
func (c *Client) retryIn() time.Duration {
	now := time.Now()
	shortest := maxPause
	for _, node := range c.nodes {
		shortest = min(shortest, node.breaker.retryIn(now))
	}
	if shortest <= 0 {
		return probeInterval
	}
	return shortest
}

// A breaker keeps calls away from a node that fails, or that has asked for a pause.
type breaker struct {
	mutex                  sync.Mutex
	failures               int
	nextProbe, pausedUntil time.Time
}

// permit says whether to ask the node, or else whether to probe it in the background.
func (b *breaker) permit(now time.Time) (ask, probe bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	switch {
	case now.Before(b.pausedUntil):
		return false, false
	case b.failures < breakerFailures:
		return true, false
	case now.Before(b.nextProbe):
		return false, false
	}
	b.nextProbe = now.Add(probeInterval)
	return false, true
}

func (b *breaker) record(now time.Time, failure *Failure) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	// A node that lacks one rule still answers checks of the others.
	if failure == nil || failure.Code == "rule_not_loaded" {
		b.failures = 0
		return
	}
	if b.failures++; b.failures == breakerFailures {
		b.nextProbe = now.Add(probeInterval)
	}
	if until := now.Add(failure.pause); failure.pause > 0 && until.After(b.pausedUntil) {
		b.pausedUntil = until
	}
}

func (b *breaker) retryIn(now time.Time) time.Duration {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.failures < breakerFailures {
		return b.pausedUntil.Sub(now)
	}
	return max(b.pausedUntil.Sub(now), b.nextProbe.Sub(now))
}
