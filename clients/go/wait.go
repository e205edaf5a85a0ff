package weir

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

const (
	maxHeldCalls = 2000
	// Calls that ask again and again spread over a time that doubles up to maxSpread.
	firstSpread = 5 * time.Millisecond
	maxSpread   = time.Second
)

// heldCalls counts the calls of all clients that a node holds until their turn. Each has a connection.
var heldCalls atomic.Int64

// maxHeld leaves three quarters of its files to the program.
func maxHeld() int64 {
	if files := openFilesLimit(); files > 0 {
		return int64(min(files/4, maxHeldCalls))
	}
	return maxHeldCalls
}

// wait lets a node hold the checks until their turn. If they are not held, the answer comes at once:
// with a delay, or as a refusal. Then the node is asked again when the limit has room.
func (c *Client) wait(ctx context.Context, path string, request Request) (Decision, error) {
	body, rest := request.body(), request.maxWait()
	end := time.Now().Add(rest)
	mayHold := true
	for spread := firstSpread; ; spread = min(2*spread, maxSpread) {
		body.MaxWaitMs = rest.Milliseconds()
		decision, err := c.askForTurn(ctx, call{path: path, body: body, repeatable: path == checkPath}, rest, mayHold)
		if err != nil {
			return Decision{}, err
		}
		rest = time.Until(end)
		if decision.Failure != nil && decision.Failure.isOwn && rest > 0 {
			// Failing open would start all waiting work at once. A shared connection may still get an answer.
			mayHold = false
		} else if decision = c.conclude(ctx, body.first().Rule, decision); decision.Allowed {
			if err := sleep(ctx, decision.Delay); err != nil {
				c.release(ctx, request, decision)
				return Decision{}, err
			}
			decision.Delay = 0
			for index := range decision.Steps {
				decision.Steps[index].Delay = 0
			}
			return decision, nil
		} else if decision.Failure != nil || decision.RetryAfter == 0 || decision.RetryAfter > rest {
			return decision, nil
		}
		if err := sleep(ctx, min(decision.RetryAfter+rand.N(spread), rest)); err != nil {
			return Decision{}, err
		}
		rest = max(0, time.Until(end))
	}
}

// askForTurn lets the node hold the call for the time rest, if the process has a file for it.
func (c *Client) askForTurn(ctx context.Context, call call, rest time.Duration, mayHold bool) (Decision, error) {
	if mayHold && rest > 0 {
		if heldCalls.Add(1) <= maxHeld() {
			defer heldCalls.Add(-1)
			call.hold, call.repeatable = rest, true
		} else {
			heldCalls.Add(-1)
		}
	}
	reply, err := c.send(ctx, call)
	return reply.Decision, err
}

func sleep(ctx context.Context, duration time.Duration) error {
	if duration <= 0 {
		return nil
	}
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
