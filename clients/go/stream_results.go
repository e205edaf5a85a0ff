package weir

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
)

const maxTemplates = 32

var errInvalidResult = errors.New("a line of the stream is not a list of answers")

// A result is the answer or the problem of one check of a stream.
type result struct {
	id     int64
	answer answerBody
	header http.Header
	// problem is nil for an answer.
	problem []byte
	status  int
}

// replyTo returns what the response to a request would give.
func (r *result) replyTo(call *call) (reply, error) {
	if r.problem != nil {
		return parseResponse(call, r.status, r.header, r.problem)
	}
	return r.answer.reply(r.header), nil
}

// A resultParser reads the lines of one stream in their order, because answers refer to earlier ones.
type resultParser struct {
	templates [maxTemplates]*answerBody
	// The memory of these two is used again for the next line.
	items   [][]json.RawMessage
	results []result
}

func (p *resultParser) parse(line []byte) ([]result, error) {
	if json.Unmarshal(line, &p.items) != nil {
		return nil, errInvalidResult
	}
	p.results = p.results[:0]
	for _, item := range p.items {
		if len(item) < 2 {
			return nil, errInvalidResult
		}
		id, err := strconv.ParseInt(string(item[0]), 10, 64)
		result, ok := result{id: id}, false
		switch {
		case item[1][0] != '{':
			ok = p.parseSimilar(item[1:], &result)
		case len(item) > 2 && item[2][0] == '{':
			ok = parseProblem(item[1], item[2], &result)
		default:
			ok = p.parseWhole(item[1:], &result)
		}
		if err != nil || !ok {
			return nil, errInvalidResult
		}
		p.results = append(p.results, result)
	}
	return p.results, nil
}

// parseWhole reads an answer, and perhaps its number as a template.
func (p *resultParser) parseWhole(fields []json.RawMessage, result *result) (ok bool) {
	var answer answerBody
	if json.Unmarshal(fields[0], &answer) != nil || !answer.isValid() {
		return false
	}
	result.answer, result.header = answer, toHeader(answer.Headers)
	if len(fields) > 1 {
		if at, ok := templateNumber(fields[1]); ok {
			p.templates[at] = &answer
		}
	}
	return true
}

// parseSimilar reads template, remaining, retryAfterMs, resetMs and headers.
func (p *resultParser) parseSimilar(fields []json.RawMessage, result *result) (ok bool) {
	at, ok := templateNumber(fields[0])
	if !ok || p.templates[at] == nil || len(fields) < 5 {
		return false
	}
	var numbers [3]float64
	for index := range numbers {
		var err error
		if numbers[index], err = strconv.ParseFloat(string(fields[1+index]), 64); err != nil {
			return false
		}
	}
	answer := &result.answer
	*answer = *p.templates[at]
	answer.Remaining, answer.RetryAfterMs, answer.ResetMs = int64(numbers[0]), numbers[1], numbers[2]
	if fields[4][0] != '"' {
		result.header, ok = parseHeader(fields[4])
		return ok
	}
	var state string
	ok = json.Unmarshal(fields[4], &state) == nil
	result.header = http.Header{"Ratelimit-Policy": {answer.Headers["ratelimit-policy"]}, "Ratelimit": {state}}
	return ok
}

func parseProblem(problem, headers json.RawMessage, result *result) (ok bool) {
	var body struct{ Status int }
	if json.Unmarshal(problem, &body) != nil || body.Status < 400 {
		return false
	}
	result.problem, result.status = bytes.Clone(problem), body.Status
	result.header, ok = parseHeader(headers)
	return ok
}

func templateNumber(text json.RawMessage) (at int, ok bool) {
	at, err := strconv.Atoi(string(text))
	return at, err == nil && at >= 0 && at < maxTemplates
}

func parseHeader(text json.RawMessage) (_ http.Header, ok bool) {
	var fields map[string]string
	err := json.Unmarshal(text, &fields)
	return toHeader(fields), err == nil
}

func toHeader(fields map[string]string) http.Header {
	header := make(http.Header, len(fields))
	for name, value := range fields {
		header.Set(name, value)
	}
	return header
}
