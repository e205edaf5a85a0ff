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
	"os"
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

// Options configure a [Client]. OnFailure is required.
type Options struct {
	// URLs are nodes of one cluster: http://host:port, https://host:port or unix:/path.
	// Default: the variable WEIR_URL, with commas between nodes.
	URLs      []string
	OnFailure FailureMode
	// Deadline is the longest duration of a call, for all nodes together. Default: 500 ms.
	// Time in which this process does not run is added.
	Deadline time.Duration
	// Token is the access token, if the nodes have one. Default: the variable WEIR_TOKEN.
	Token string
	// TLS has the authority and the client certificate for https. The client uses a copy.
	TLS *tls.Config
	// Logger gets a line when OnFailure begins and ends to decide, and the errors of the middleware.
	// Default: [slog.Default].
	Logger *slog.Logger
}

// A Client asks the nodes in turn. It keeps connections and remembers which nodes fail,
// so create it once. It is safe for concurrent use.
//
// Frequent checks share one check stream to each node, and other calls up to 64 connections. Each call
// that waits for its turn has its own connection, up to a quarter of the limit of open files and at most
// 2,000. Further waiting calls keep the pace of the limit, but not their order.
type Client struct {
	options Options
	nodes   []*node
	turn    atomic.Uint64
	log     throttledLog
	outages outageLog

	failures, untrustedRequests reportedCount

	givenLimits givenLimits
	// callFailed is when a call has last ended without an answer.
	callFailed atomic.Pointer[time.Time]
}

// New returns a client. It does not connect before the first call.
func New(options Options) (*Client, error) {
	if options.Deadline == 0 {
		options.Deadline = defaultDeadline
	}
	tokenSource := "Options.Token"
	if options.Token = strings.TrimSpace(options.Token); options.Token == "" {
		tokenSource, options.Token = "WEIR_TOKEN", strings.TrimSpace(os.Getenv("WEIR_TOKEN"))
	}
	variable := strings.TrimSpace(os.Getenv("WEIR_URL"))
	usesVariable := len(options.URLs) == 0 && variable != ""
	if usesVariable {
		options.URLs = strings.Split(variable, ",")
	}
	switch {
	case len(options.URLs) == 0:
		return nil, errors.New("weir: Options.URLs is empty: list at least one node, or set the variable WEIR_URL")
	case options.OnFailure != Open && options.OnFailure != Closed:
		return nil, errors.New("weir: set Options.OnFailure: weir.Open allows checks while the limiter fails, weir.Closed refuses them")
	case options.Deadline < time.Millisecond || options.Deadline > maxDeadline:
		return nil, fmt.Errorf("weir: Options.Deadline is %v: choose 1ms to %v", options.Deadline, maxDeadline)
	case strings.ContainsFunc(options.Token, func(r rune) bool { return r < ' ' || r > '~' }):
		return nil, fmt.Errorf("weir: %s must be one line of printable ASCII", tokenSource)
	}
	client := &Client{options: options, log: throttledLog{logger: options.Logger}, outages: outageLog{logger: options.Logger}}
	client.failures.format, client.untrustedRequests.format = `{"count":%d}`, `{"count":0,"untrustedProxy":%d}`
	for index, address := range options.URLs {
		node, ok := newNode(strings.TrimSpace(address), options)
		if !ok {
			// The address is not repeated, because it may contain a password.
			const advice = "write http://host:port, https://host:port or unix:/path, without a user, path or query"
			if usesVariable {
				return nil, errors.New("weir: WEIR_URL is not valid: " + advice)
			}
			return nil, fmt.Errorf("weir: Options.URLs[%d] is invalid: %s", index, advice)
		}
		node.reports = []report{{count: &client.failures}, {count: &client.untrustedRequests}}
		client.nodes = append(client.nodes, node)
	}
	return client, nil
}

// Close closes the connections. Those in use close when their calls have ended.
func (c *Client) Close() {
	for _, node := range c.nodes {
		node.close()
	}
}

// Check takes tokens of a key if there is room, and answers at once.
// If a node's answer is lost or late, the check may count twice.
func (c *Client) Check(ctx context.Context, check Check) (Answer, error) {
	decision, err := c.check(ctx, Request{Checks: []Check{check}})
	return decision.Answer, err
}

// Wait is like Check, but returns when the work may start. It refuses the check
// if its turn cannot come within [Check.MaxWait]. Ending the context frees its place.
func (c *Client) Wait(ctx context.Context, check Check) (Answer, error) {
	decision, err := c.WaitAll(ctx, Request{Checks: []Check{check}})
	return decision.Answer, err
}

// Reserve takes an estimate that Settle corrects. With [Check.MaxWait] it waits like Wait.
func (c *Client) Reserve(ctx context.Context, check Check) (Answer, error) {
	decision, err := c.ReserveAll(ctx, Request{Checks: []Check{check}})
	return decision.Answer, err
}

// Settle sets the actual cost of a reservation. Only the first settlement counts.
// It does nothing for an empty reservation. If the limiter fails, the answer has only Failure.
func (c *Client) Settle(ctx context.Context, reservation string, cost int) (Answer, error) {
	decision, err := c.settle(ctx, requestBody{Reservation: reservation, Cost: &cost})
	return decision.Answer, err
}

// Refund returns the tokens of a check, or only its permits if it has taken some.
// If the limiter fails, the answer has only Failure.
func (c *Client) Refund(ctx context.Context, check Check) (Answer, error) {
	body := check.step()
	if check.Age > 0 {
		ageMs := check.Age.Milliseconds()
		body.AgeMs = &ageMs
	}
	reply, err := c.send(ctx, call{path: "/v1/refund", body: body})
	return reply.Answer, err
}

func (c *Client) check(ctx context.Context, request Request) (Decision, error) {
	return c.decide(ctx, checkCall(request))
}

func checkCall(request Request) call {
	return call{path: checkPath, body: request.body(), repeatable: true}
}

func (c *Client) settle(ctx context.Context, body requestBody) (Decision, error) {
	if body.Reservation == "" {
		return Decision{}, nil
	}
	reply, err := c.send(ctx, call{path: "/v1/settle", body: body, repeatable: true})
	return reply.Decision, err
}

// decide is send with the answer of OnFailure.
func (c *Client) decide(ctx context.Context, call call) (Decision, error) {
	reply, err := c.send(ctx, call)
	if err != nil {
		return Decision{}, err
	}
	return c.conclude(ctx, call.body.first().Rule, reply.Decision), nil
}

// conclude lets OnFailure decide if no node has, counts it, and logs when that begins and ends.
func (c *Client) conclude(ctx context.Context, rule string, decision Decision) Decision {
	if decision.Failure == nil {
		c.outages.decided(ctx)
		return decision
	}
	mode, ok := ctx.Value(onFailureKey{}).(FailureMode)
	if !ok {
		mode = c.options.OnFailure
	}
	c.failures.add()
	if decision.Failure.isOfRule() {
		c.log.ruleFailed(ctx, mode, decision.Failure, rule)
	} else {
		c.outages.failed(ctx, mode, decision.Failure)
	}
	decision.Rule = rule
	if mode == Open {
		decision.Allowed, decision.Reason = true, "fallback_open"
	} else {
		decision.Reason, decision.RetryAfter = "overloaded", c.retryIn()
	}
	return decision
}

// release returns the reservation or the permits of allowed checks, also if ctx has ended.
func (c *Client) release(ctx context.Context, request Request, decision Decision) {
	if decision.Reservation == "" && !decision.Permit {
		return
	}
	ctx = context.WithoutCancel(ctx)
	warn := func(answer Answer, err error) {
		if answer.Failure != nil {
			err = answer.Failure
		}
		if err != nil {
			c.log.print(ctx, slog.LevelWarn, "weir: a permit or reservation stays taken until it expires", decision.Rule, err)
		}
	}
	if decision.Reservation != "" {
		warn(c.Settle(ctx, decision.Reservation, 0))
		return
	}
	for index, step := range request.withSteps(decision).Steps {
		if step.Permit && index < len(request.Checks) {
			check := request.Checks[index]
			check.Age = max(1, time.Since(decision.permitTime))
			warn(c.Refund(ctx, check))
		}
	}
}
