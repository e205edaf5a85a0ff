package weir

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"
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
	Decision
	// keys is all that a call of usagePath returns.
	keys []KeyUsage
	// isBlock is true if a key, a network or a whole rule is blocked, and not only a plan.
	isBlock bool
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
	rest := c.options.Deadline + call.hold
	var failure *Failure
	for nodes := c.healthyNodes(&call); len(nodes) > 0; nodes = nodes[1:] {
		isRetry := failure != nil
		if isRetry && rest < time.Millisecond {
			break
		}
		if isRetry && call.hold > 0 {
			call.body.MaxWaitMs = max(0, rest-c.options.Deadline).Milliseconds()
		}
		body, err := json.Marshal(&call.body)
		if err != nil {
			return reply{}, &RequestError{Code: "invalid_limits", Detail: fmt.Sprintf("Check.Limits is not JSON: %v", err)}
		}
		answer, spent, err := nodes[0].ask(ctx, &call, body, rest, len(nodes) > 1)
		if answer.Failure != nil && ctx.Err() != nil {
			c.noteFailedCall()
			return reply{}, ctx.Err()
		}
		rest -= spent
		if answer.Failure == nil {
			return answer, err
		}
		if failure != nil {
			answer.Failure.MayBeCounted = answer.Failure.MayBeCounted || failure.MayBeCounted
			answer.Failure.isOwn = answer.Failure.isOwn || failure.isOwn
		}
		if failure = answer.Failure; failure.isFinal() || failure.MayBeCounted && !call.repeatable {
			break
		}
	}
	if failure == nil {
		failure = &Failure{Code: "circuit_open", Detail: "The limiter failed recently, so it was not asked."}
	}
	c.noteFailedCall()
	return failed(failure), nil
}

func (c *Client) noteFailedCall() {
	now := time.Now()
	c.callFailed.Store(&now)
}

// retryAfterPause lets calls ask the nodes again after a second without calls, if all have failed.
// Only calls start probes, so a process that was idle or frozen does not know whether a node is back.
func (c *Client) retryAfterPause(now time.Time) {
	if last := c.callFailed.Load(); last == nil || now.Sub(*last) < probeInterval {
		return
	}
	if !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.breaker.isClosed() }) {
		for _, node := range c.nodes {
			node.breaker.halfOpen()
		}
	}
}

// healthyNodes lists the nodes to ask. Each call begins with another one.
func (c *Client) healthyNodes(call *call) []*node {
	now := time.Now()
	c.retryAfterPause(now)
	nodes := make([]*node, 0, len(c.nodes))
	for _, node := range c.nodes {
		if ask, probe := node.breaker.permit(now); ask {
			nodes = append(nodes, node)
		} else if probe {
			go node.probe(call.body.first().Rule, call.body.first().Key)
		}
	}
	if len(nodes) < 2 {
		return nodes
	}
	first := c.turn.Add(1) - 1
	first %= uint64(len(nodes))
	return slices.Concat(nodes[first:], nodes[:first])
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
