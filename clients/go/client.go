// Package weir is a client and a net/http middleware for the rate limiter Weir.
//
// If the limiter fails, a call returns no error: [Options.OnFailure] decides, and
// [Answer.Failure] has the cause. An error is a [*RequestError], or that of the context.
// Only [Client.Usage], which decides nothing, returns a failure as its error.
package weir

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"
)

// FailureMode is the answer to a check if the limiter fails.
type FailureMode string

const (
	Open   FailureMode = "open"   // Allows the check.
	Closed FailureMode = "closed" // Refuses the check.
)

const (
	defaultDeadline = 500 * time.Millisecond
	maxDeadline     = time.Minute
)

const (
	checkPath   = "/v1/check"
	reservePath = "/v1/reserve"
	usagePath   = "/v1/usage"
)

// Options configure a [Client]. URLs and OnFailure are required.
type Options struct {
	// URLs are nodes of one cluster: http://host:port, https://host:port or unix:/path.
	URLs      []string
	OnFailure FailureMode
	// Deadline is the longest duration of a call, for all nodes together. Default: 500 ms.
	Deadline time.Duration
	// Token is the token of the nodes' data listener, if they have one.
	Token string
	// TLS has the authority and the client certificate for https.
	TLS *tls.Config
	// Logger gets the warnings and errors of the middleware. Default: [slog.Default].
	Logger *slog.Logger
}

// A Client asks the nodes in turn. It keeps connections and remembers which nodes fail,
// so create it once. It is safe for concurrent use.
type Client struct {
	options Options
	nodes   []*node
	turn    atomic.Uint64
	log     throttledLog
}

// New returns a client. It does not connect before the first call.
func New(options Options) (*Client, error) {
	if options.Deadline == 0 {
		options.Deadline = defaultDeadline
	}
	options.Token = strings.TrimSpace(options.Token)
	switch {
	case len(options.URLs) == 0:
		return nil, errors.New("weir: Options.URLs is empty: list at least one node")
	case options.OnFailure != Open && options.OnFailure != Closed:
		return nil, errors.New("weir: set Options.OnFailure: weir.Open allows checks while the limiter fails, weir.Closed refuses them")
	case options.Deadline < time.Millisecond || options.Deadline > maxDeadline:
		return nil, fmt.Errorf("weir: Options.Deadline is %v: choose 1ms to %v", options.Deadline, maxDeadline)
	case strings.ContainsFunc(options.Token, func(r rune) bool { return r < ' ' || r > '~' }):
		return nil, errors.New("weir: Options.Token must be one line of printable ASCII")
	}
	client := &Client{options: options, log: throttledLog{logger: options.Logger}}
	for index, address := range options.URLs {
		node, ok := newNode(strings.TrimSpace(address), options)
		if !ok {
			// The address is not repeated, because it may contain a password.
			return nil, fmt.Errorf("weir: Options.URLs[%d] is invalid: write http://host:port, https://host:port or unix:/path, without a user, path or query", index)
		}
		client.nodes = append(client.nodes, node)
	}
	return client, nil
}

// Close closes the connections that are not in use.
func (c *Client) Close() {
	for _, node := range c.nodes {
		node.transport.CloseIdleConnections()
	}
}

// Check takes tokens of a key if there is room, and answers at once.
// If a node's answer is lost or late, the check may count twice.
func (c *Client) Check(ctx context.Context, check Check) (Answer, error) {
	answer, err := c.check(ctx, check, false)
	return answer.Answer, err
}

// Wait is like Check, but returns when the work may start. It refuses the check
// if its turn cannot come within [Check.MaxWait]. Ending the context frees its place.
func (c *Client) Wait(ctx context.Context, check Check) (Answer, error) {
	answer, err := c.wait(ctx, checkPath, check, false)
	return answer.Answer, err
}

// Reserve takes an estimate that Settle corrects. With [Check.MaxWait] it waits like Wait.
func (c *Client) Reserve(ctx context.Context, check Check) (Answer, error) {
	answer, err := c.reserve(ctx, check, false)
	return answer.Answer, err
}

// Settle sets the actual cost of a reservation. Only the first settlement counts.
// It does nothing for an empty reservation. If the limiter fails, the answer has only Failure.
func (c *Client) Settle(ctx context.Context, reservation string, cost int) (Answer, error) {
	if reservation == "" {
		return Answer{}, nil
	}
	body := requestBody{Reservation: reservation, Cost: &cost}
	reply, err := c.send(ctx, call{path: "/v1/settle", body: body, repeatable: true})
	return reply.Answer, err
}

// Refund returns the tokens of a check, or only its permits if it has taken some.
// If the limiter fails, the answer has only Failure.
func (c *Client) Refund(ctx context.Context, check Check) (Answer, error) {
	check.MaxWait = 0
	reply, err := c.send(ctx, call{path: "/v1/refund", body: check.body(false)})
	return reply.Answer, err
}

func (c *Client) check(ctx context.Context, check Check, usage bool) (AnswerWithUsage, error) {
	return c.decide(ctx, call{path: checkPath, body: check.body(usage), repeatable: true})
}

func (c *Client) reserve(ctx context.Context, check Check, usage bool) (AnswerWithUsage, error) {
	if check.MaxWait > 0 {
		return c.wait(ctx, reservePath, check, usage)
	}
	return c.decide(ctx, call{path: reservePath, body: check.body(usage)})
}

// decide is send with the answer of OnFailure.
func (c *Client) decide(ctx context.Context, call call) (AnswerWithUsage, error) {
	reply, err := c.send(ctx, call)
	answer := reply.AnswerWithUsage
	if answer.Failure == nil {
		return answer, err
	}
	answer.Rule = call.body.Rule
	if c.options.OnFailure == Open {
		answer.Allowed, answer.Reason = true, "fallback_open"
	} else {
		answer.Reason, answer.RetryAfter = "overloaded", c.retryIn()
	}
	return answer, nil
}

// wait lets a node hold the check until its turn. A node with too many waiters, or of
// release 0.3.0, answers at once. It is asked again when the limit has room.
func (c *Client) wait(ctx context.Context, path string, check Check, usage bool) (AnswerWithUsage, error) {
	end := time.Now().Add(check.MaxWait)
	for {
		answer, err := c.decide(ctx, call{path: path, body: check.body(usage), repeatable: true, hold: check.MaxWait})
		if err != nil || answer.Failure != nil {
			return answer, err
		}
		if answer.Allowed {
			if err := sleep(ctx, answer.Delay); err != nil {
				c.release(ctx, check, answer.Answer)
				return AnswerWithUsage{}, err
			}
			answer.Delay = 0
			return answer, nil
		}
		if answer.RetryAfter == 0 || answer.RetryAfter > time.Until(end) {
			return answer, nil
		}
		if err := sleep(ctx, answer.RetryAfter); err != nil {
			return AnswerWithUsage{}, err
		}
		check.MaxWait = max(0, time.Until(end))
	}
}

// release returns the reservation or the permits of an allowed check, also if ctx has ended.
func (c *Client) release(ctx context.Context, check Check, answer Answer) {
	var result Answer
	var err error
	if ctx = context.WithoutCancel(ctx); answer.Reservation != "" {
		result, err = c.Settle(ctx, answer.Reservation, 0)
	} else if answer.Permit {
		result, err = c.Refund(ctx, check)
	}
	if result.Failure != nil {
		err = result.Failure
	}
	if err != nil {
		c.log.print(ctx, slog.LevelWarn, "weir: a permit or reservation stays taken until it expires", check.Rule, err)
	}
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
