package weir

import (
	"fmt"
	"net/http"
	"regexp"
	"time"
)

// A Check asks for tokens of a key under a rule.
type Check struct {
	Rule string
	// Key says who is limited. It is sent as its SHA-256 if it is empty, longer than 256 bytes or not UTF-8.
	Key string
	// Cost is the number of tokens, such as Tokens(2). Tokens(0) only asks. Default: the cost of the rule.
	Cost *int
	// Descriptors may choose a tier and a billing day of the rule.
	Descriptors map[string]string
	// Limits are those of this key, if the rule has limits_from_request.
	Limits []Limit
	// MaxWait is how long the work may wait for its turn, up to a minute.
	MaxWait time.Duration
	// SettleWithin is how long a reservation can be settled. Default: an hour. Only for Reserve.
	SettleWithin time.Duration
	// Age names the permit that Refund returns: it is the time since the answer of its check.
	Age time.Duration
}

// Tokens returns a value for [Check.Cost].
func Tokens(count int) *int { return &count }

// A Limit has the properties of a limit in a rules file, such as Limit{"rate": "100/m", "burst": 10}.
type Limit map[string]any

// An Answer is the decision of a node, or that of [Options.OnFailure].
type Answer struct {
	Allowed bool
	Rule    string
	// Reason is, for example, under_limit, over_limit or fallback_open.
	Reason string
	// Limit is the burst of the tightest limit, and Remaining the tokens that it has left.
	Limit, Remaining int64
	// RetryAfter is the time until a refused check can be allowed.
	RetryAfter time.Duration
	// Reset is the time until the whole burst is available.
	Reset time.Duration
	// Delay is how long to wait before the work, for a leaky bucket. Wait has already waited.
	Delay time.Duration
	// Header has the RateLimit fields and Retry-After for the limited client.
	Header http.Header
	// Permit is true if the check has taken a permit of a concurrency limit. Refund returns it.
	Permit bool
	// Reservation is what Settle needs. It is empty if nothing was reserved.
	Reservation string
	// Failure is nil if a node has answered. Otherwise the answer has no counts and no Header.
	Failure *Failure
}

// A Failure says why no node has answered.
type Failure struct {
	// Code is unreachable, deadline, unavailable, server_error, bad_answer or circuit_open.
	// If the rules of the nodes do not fit the check, it is rule_not_loaded, unknown_rule or limits_not_accepted.
	Code   string
	Detail string
	// MayBeCounted is false if no node has executed the call, so that it is safe to repeat.
	MayBeCounted bool

	// pause is the time for which the node wants no requests.
	pause time.Duration
	// isOwn is true if the cause is in this process or in a kept connection, so that the node may be healthy.
	isOwn bool
	// isForeign is true if the response is not that of a node. Usually the address is wrong, or a proxy has failed.
	isForeign bool
}

// isFinal says whether every node would say the same. The failure of a further one would only hide the cause.
func (f *Failure) isFinal() bool {
	return f.Code == "unknown_rule" || f.Code == "limits_not_accepted"
}

// isOfRule says whether the node still answers the checks of other rules.
func (f *Failure) isOfRule() bool {
	return f.Code == "rule_not_loaded" || f.Code == "unknown_rule" || f.Code == "limits_not_accepted"
}

var namedRule = regexp.MustCompile(`rule "([^"]*)"`)

// rule returns the rule that the node has named, or else first.
func (f *Failure) rule(first string) string {
	if match := namedRule.FindStringSubmatch(f.Detail); match != nil {
		return match[1]
	}
	return first
}

func (f *Failure) Error() string {
	return fmt.Sprintf("weir: the limiter fails (%s): %s", f.Code, f.Detail)
}

// A RequestError is an error of the caller, such as a wrong token.
// [Options.OnFailure] does not apply to it.
type RequestError struct {
	Status int
	// Code is stable, for example unauthorized.
	Code   string
	Detail string
}

func (e *RequestError) Error() string { return fmt.Sprintf("weir: %s: %s", e.Code, e.Detail) }

// requestBody is the JSON of all calls.
type requestBody struct {
	Rule           string            `json:"rule,omitempty"`
	Key            string            `json:"key,omitempty"`
	Reservation    string            `json:"reservation,omitempty"`
	Cost           *int              `json:"cost,omitempty"`
	Descriptors    map[string]string `json:"descriptors,omitempty"`
	Limits         []Limit           `json:"limits,omitempty"`
	MaxWaitMs      int64             `json:"maxWaitMs,omitempty"`
	AgeMs          *int64            `json:"ageMs,omitempty"`
	ForMs          int64             `json:"forMs,omitempty"`
	Usage          bool              `json:"usage,omitempty"`
	IncludeBlocked bool              `json:"includeBlocked,omitempty"`
	// Pointers, so that they are also sent if they are empty.
	Keys  *[]requestBody  `json:"keys,omitempty"`
	Costs *map[string]int `json:"costs,omitempty"`
	All   []requestBody   `json:"all,omitempty"`
}

// step is the part of a body that each of several checks has.
func (c Check) step() requestBody {
	return requestBody{Rule: c.Rule, Key: validKey(c.Key), Cost: c.Cost, Descriptors: c.Descriptors, Limits: c.Limits}
}

// first is the check of the body, or the first of several.
func (b *requestBody) first() *requestBody {
	if len(b.All) > 0 {
		return &b.All[0]
	}
	return b
}
