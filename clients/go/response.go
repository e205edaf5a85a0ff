package weir

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A longer pause is an error of a proxy.
const maxPause = time.Hour

// parseResponse returns an answer of Weir, a problem of Weir as an error, and all else as a failure.
func parseResponse(call *call, status int, header http.Header, text []byte) (reply, error) {
	if status < 400 {
		if answer, ok := parseReply(call, header, text); ok && status == http.StatusOK {
			return answer, nil
		}
		return failed(badAnswer()), nil
	}
	var problem struct{ Code, Detail string }
	hasDetail := json.Unmarshal(text, &problem) == nil && problem.Code != "" && problem.Detail != ""
	isProblem := hasDetail && isCodeOfNode(problem.Code, status, call.path)
	failure := &Failure{Code: "server_error", Detail: problem.Detail, MayBeCounted: status >= 500, isForeign: !isProblem}
	if !hasDetail {
		failure.Detail = fmt.Sprintf("status %d", status)
	} else if !isProblem {
		failure.Detail = fmt.Sprintf("status %d, %q", status, problem.Detail)
	}
	if ofRule := (&Failure{Code: problem.Code, Detail: problem.Detail}); isProblem && ofRule.isOfRule() {
		return failed(ofRule), nil
	}
	switch {
	case status == http.StatusUnauthorized && isProblem:
		const detail = "the node refuses the access token of this client, or it has none: set the variable WEIR_TOKEN, or Options.Token"
		return reply{}, &RequestError{Status: status, Code: problem.Code, Detail: detail}
	case status < 500 && isTransient(status):
		// It is not about the check.
	case status < 500 && isProblem:
		return reply{}, &RequestError{Status: status, Code: problem.Code, Detail: problem.Detail}
	case status < 500:
		failure.Code = "bad_answer"
	case status == http.StatusServiceUnavailable:
		// A node has counted nothing. A proxy may have lost the response of a node.
		failure.Code, failure.MayBeCounted = "unavailable", !isProblem
		failure.pause = parsePause(header.Get("Retry-After"))
	}
	return failed(failure), nil
}

// isTransient says whether the request was too slow, a proxy is busy, or a server fails.
func isTransient(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= 500
}

// isCodeOfNode keeps an application that gets the request from looking like an error of the caller.
func isCodeOfNode(code string, status int, path string) bool {
	switch code {
	case "key_missing", "quota_exceeded":
		// Weir's middleware sends these.
		return false
	case "not_found":
		return path != checkPath && path != reservePath
	case "unauthorized", "read_only_token":
		return true
	}
	return status < http.StatusUnauthorized || status > http.StatusMethodNotAllowed
}

func badAnswer() *Failure {
	return &Failure{Code: "bad_answer", Detail: "it has no answer", MayBeCounted: true, isForeign: true}
}

func parseReply(call *call, header http.Header, text []byte) (_ reply, ok bool) {
	if call.path == usagePath {
		return parseKeys(text, len(*call.body.Keys))
	}
	var body answerBody
	if json.Unmarshal(text, &body) != nil || !body.isValid() {
		return reply{}, false
	}
	for name := range header {
		if !strings.HasPrefix(strings.TrimPrefix(name, "X-"), "Ratelimit") && name != "Retry-After" {
			delete(header, name)
		}
	}
	return body.reply(header), true
}

// answerBody is the JSON of an answer.
type answerBody struct {
	Allowed       *bool        `json:"allowed"`
	Rule          string       `json:"rule"`
	Reason        string       `json:"reason"`
	Limit         int64        `json:"limit"`
	Remaining     int64        `json:"remaining"`
	RetryAfterMs  float64      `json:"retryAfterMs"`
	ResetMs       float64      `json:"resetMs"`
	DelayMs       float64      `json:"delayMs"`
	Permit        bool         `json:"permit"`
	Reservation   string       `json:"reservation"`
	Used          int64        `json:"used"`
	Usage         []LimitUsage `json:"usage"`
	Steps         []answerBody `json:"steps"`
	BlockedByPlan bool         `json:"blockedByPlan"`
	// Only on a stream.
	Headers map[string]string `json:"headers"`
}

func (b *answerBody) isValid() bool {
	hasInvalidStep := slices.ContainsFunc(b.Steps, func(step answerBody) bool { return !step.isValid() })
	return b.Allowed != nil && b.Reason != "" && isValidUsage(b.Usage) && !hasInvalidStep
}

func (b *answerBody) isBlock() bool {
	return b.Reason == "blocked" && !b.BlockedByPlan || slices.ContainsFunc(b.Steps, func(step answerBody) bool { return step.isBlock() })
}

func (b *answerBody) reply(header http.Header) reply {
	return reply{Decision: b.decision(header), isBlock: b.isBlock()}
}

func (b *answerBody) decision(header http.Header) Decision {
	decision := Decision{
		Allowed: *b.Allowed, Rule: b.Rule, Reason: b.Reason, Limit: b.Limit, Remaining: b.Remaining,
		RetryAfter: milliseconds(b.RetryAfterMs), Reset: milliseconds(b.ResetMs), Delay: milliseconds(b.DelayMs),
		Header: header, Permit: b.Permit, Reservation: b.Reservation, Used: b.Used, Usage: b.Usage,
	}
	if b.Permit {
		decision.permitTime = time.Now()
	}
	for _, step := range b.Steps {
		decision.Steps = append(decision.Steps, step.decision(nil).Answer)
	}
	return decision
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
