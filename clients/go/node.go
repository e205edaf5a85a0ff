package weir

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	maxIdleConnections = 256
	// A node closes idle connections after 72 s.
	idleTimeout = time.Minute
	// A connection may outlast the call that began it, and serve a later one.
	connectTimeout = 5 * time.Second
	// Enough for the usage of 1,000 keys with 8 limits.
	maxResponseBytes = 4 << 20
	// A longer pause is an error of a proxy.
	maxPause = time.Hour
)

// A node is an address at which Weir answers.
type node struct {
	origin    string
	options   Options
	transport *http.Transport
	breaker   breaker
}

func newNode(address string, options Options) (_ *node, ok bool) {
	dialer := &net.Dialer{Timeout: max(connectTimeout, options.Deadline)}
	transport := &http.Transport{
		DialContext:         dialer.DialContext,
		TLSClientConfig:     options.TLS.Clone(),
		TLSHandshakeTimeout: dialer.Timeout,
		MaxIdleConnsPerHost: maxIdleConnections,
		IdleConnTimeout:     idleTimeout,
		DisableCompression:  true,
	}
	if path, isUnix := strings.CutPrefix(address, "unix:"); isUnix && path != "" {
		address = "http://localhost"
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", path)
		}
	}
	origin := strings.TrimSuffix(address, "/")
	parsed, err := url.Parse(origin)
	ok = err == nil && parsed.Hostname() != "" && (origin == "http://"+parsed.Host || origin == "https://"+parsed.Host)
	return &node{origin: origin, options: options, transport: transport}, ok
}

// ask sends a call, which has the time rest. If another node can be asked, this one has half
// of it. It keeps all of it once it has a call that waits for its turn or cannot be repeated.
func (n *node) ask(ctx context.Context, call call, body []byte, rest time.Duration, hasNext bool) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, rest)
	defer cancel()
	var sent atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		// The transport takes another connection only if it has sent nothing.
		GetConn: func(string) { sent.Store(false) },
		GotConn: func(got httptrace.GotConnInfo) {
			if got.Reused && isClosedByPeer(got.Conn) {
				got.Conn.Close()
				return
			}
			sent.Store(true)
		},
	})
	timeout := min(rest, n.options.Deadline)
	if hasNext {
		staysIfSent := call.hold > 0 || !call.repeatable
		timer := time.AfterFunc(timeout/2, func() {
			if !staysIfSent || !sent.Load() {
				cancel()
			}
		})
		defer timer.Stop()
		if !staysIfSent {
			timeout /= 2
		}
	}
	response, text, err := n.post(ctx, call, body, timeout)
	switch {
	case err == nil:
		return parseResponse(call, response, text)
	case ctx.Err() != nil:
		detail := fmt.Sprintf("No response within %v.", n.options.Deadline+call.hold)
		return failed(&Failure{Code: "deadline", Detail: detail, MayBeCounted: sent.Load()}), nil
	}
	return failed(&Failure{Code: "unreachable", Detail: err.Error(), MayBeCounted: sent.Load()}), nil
}

// post follows no redirect and uses no proxy of the environment.
func (n *node) post(ctx context.Context, call call, body []byte, timeout time.Duration) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, n.origin+call.path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Header["User-Agent"] = nil
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Weir-Timeout-Ms", strconv.FormatInt(max(1, timeout.Milliseconds()), 10))
	if n.options.Token != "" {
		request.Header.Set("Authorization", "Bearer "+n.options.Token)
	}
	if call.hold > 0 {
		request.Header.Set("Weir-Wait", "true")
	}
	response, err := n.transport.RoundTrip(request)
	// The connection was closed before the request. The error has no exported value.
	if err != nil && err.Error() == "http: server closed idle connection" {
		return n.post(ctx, call, body, timeout)
	}
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	return response, text, err
}

// parseResponse returns an answer of Weir, a problem of Weir as an error, and all else as a failure.
func parseResponse(call call, response *http.Response, text []byte) (reply, error) {
	status := response.StatusCode
	if status < 400 {
		if answer, ok := parseReply(call, response.Header, text); ok && status == http.StatusOK {
			return answer, nil
		}
		detail := "The response is not from a Weir node: check which server uses this address."
		return failed(&Failure{Code: "bad_answer", Detail: detail, MayBeCounted: true}), nil
	}
	var problem struct{ Code, Detail string }
	isProblem := json.Unmarshal(text, &problem) == nil && problem.Code != "" && problem.Detail != ""
	if !isProblem {
		problem.Detail = fmt.Sprintf("The response has status %d.", status)
	}
	failure := &Failure{Code: "server_error", Detail: problem.Detail, MayBeCounted: status >= 500}
	switch {
	case status == http.StatusRequestTimeout || status == http.StatusTooManyRequests:
		// These are not about the check: the request was slow, or a proxy is busy.
	case status < 500 && isProblem && isTooOldFor(call, problem.Code, text):
		detail := `The node does not know "usage", which needs release 0.5.0 or later: upgrade it. Nothing was counted.`
		return reply{}, &RequestError{Status: status, Code: nodeTooOld, Detail: detail}
	case status < 500 && isProblem:
		return reply{}, &RequestError{Status: status, Code: problem.Code, Detail: problem.Detail}
	case status < 500:
		failure.Code = "bad_answer"
	case status == http.StatusServiceUnavailable:
		// A node has counted nothing. A proxy may have lost the response of a node.
		failure.Code, failure.MayBeCounted = "unavailable", !isProblem
		failure.pause = parsePause(response.Header.Get("Retry-After"))
		if problem.Code == "rule_not_loaded" {
			failure.Code = problem.Code
		}
	}
	return failed(failure), nil
}

func parseReply(call call, header http.Header, text []byte) (_ reply, ok bool) {
	if call.path == usagePath {
		return parseKeys(text, len(*call.body.Keys))
	}
	var body struct {
		Allowed      *bool        `json:"allowed"`
		Rule         string       `json:"rule"`
		Reason       string       `json:"reason"`
		Limit        int64        `json:"limit"`
		Remaining    int64        `json:"remaining"`
		RetryAfterMs float64      `json:"retryAfterMs"`
		ResetMs      float64      `json:"resetMs"`
		DelayMs      float64      `json:"delayMs"`
		Permit       bool         `json:"permit"`
		Reservation  string       `json:"reservation"`
		Used         int64        `json:"used"`
		Usage        []LimitUsage `json:"usage"`
	}
	if json.Unmarshal(text, &body) != nil || body.Allowed == nil || body.Reason == "" || !isValidUsage(body.Usage) {
		return reply{}, false
	}
	for name := range header {
		if !strings.HasPrefix(strings.TrimPrefix(name, "X-"), "Ratelimit") && name != "Retry-After" {
			delete(header, name)
		}
	}
	answer := Answer{
		Allowed: *body.Allowed, Rule: body.Rule, Reason: body.Reason, Limit: body.Limit, Remaining: body.Remaining,
		RetryAfter: milliseconds(body.RetryAfterMs), Reset: milliseconds(body.ResetMs), Delay: milliseconds(body.DelayMs),
		Header: header, Permit: body.Permit, Reservation: body.Reservation,
	}
	return reply{AnswerWithUsage: AnswerWithUsage{Answer: answer, Used: body.Used, Usage: body.Usage}}, true
}

// milliseconds stays within the 292 years of a Duration.
func milliseconds(count float64) time.Duration {
	return time.Duration(min(count*float64(time.Millisecond), 1<<62))
}

// parsePause reads Retry-After: whole seconds, or a date.
func parsePause(field string) time.Duration {
	if seconds, err := strconv.ParseUint(field, 10, 64); err == nil {
		return min(milliseconds(float64(seconds)*1000), maxPause)
	}
	if date, err := http.ParseTime(field); err == nil {
		return min(time.Until(date), maxPause)
	}
	return 0
}
