// Package weirtest has a fake node for the tests of an application. The real client and middleware
// ask it over HTTP. It only counts: it has no rates, tiers, permits or waiting.
package weirtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"weir"
)

// Refusals name this time, so that no call waits. The tokens do not return after it.
const period = 24 * time.Hour

// A Node allows each key a number of tokens under each rule, and never refills them.
type Node struct {
	// URL is for [weir.Options.URLs].
	URL string

	t      testing.TB
	tokens map[string]int

	mutex     sync.Mutex
	isFailing bool
	checks    []weir.Check
	used      map[counter]int
	// A reservation is an index. Its steps are nil after the settlement.
	reservations [][]weir.Check
}

type counter struct{ rule, key string }

// NewNode starts a node that ends with the test. tokens has the names of the rules, each with
// the tokens of one key. OnFailure decides the checks of other rules, as with a real node.
func NewNode(t testing.TB, tokens map[string]int) *Node {
	node := &Node{t: t, tokens: tokens, used: map[counter]int{}}
	server := httptest.NewServer(http.HandlerFunc(node.serve))
	t.Cleanup(server.Close)
	node.URL = server.URL
	return node
}

// Client returns a new client of the node. Its deadline is long enough for a busy machine.
func (n *Node) Client(onFailure weir.FailureMode) *weir.Client {
	n.t.Helper()
	client, err := weir.New(weir.Options{URLs: []string{n.URL}, OnFailure: onFailure, Deadline: time.Minute})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(client.Close)
	return client
}

// Checks returns the checks and reservations that the node has allowed or refused, in their order.
// Each has Rule, Key, Cost, Descriptors and Limits as they were sent.
func (n *Node) Checks() []weir.Check {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return slices.Clone(n.checks)
}

// Used returns the tokens that a key has used, after refunds and settlements.
func (n *Node) Used(rule, key string) int {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return n.used[counter{rule, key}]
}

// SetFailing makes all calls fail, so that [weir.Options.OnFailure] decides, or ends that.
// After five failures in a row, a client needs a second to notice the end.
func (n *Node) SetFailing(isFailing bool) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.isFailing = isFailing
}

// request is the JSON of all calls.
type request struct {
	weir.Check
	All, Keys   []weir.Check
	Usage       bool
	Reservation string
	Costs       map[string]int
}

type object = map[string]any

func (n *Node) serve(w http.ResponseWriter, r *http.Request) {
	var body request
	err := json.NewDecoder(r.Body).Decode(&body)
	steps := body.All
	if steps == nil && body.Reservation == "" {
		steps = []weir.Check{body.Check}
	}
	unknown := slices.IndexFunc(steps, func(step weir.Check) bool { _, ok := n.tokens[step.Rule]; return !ok })
	n.mutex.Lock()
	defer n.mutex.Unlock()
	status, response := http.StatusOK, object(nil)
	switch path := r.URL.Path; {
	case n.isFailing:
		status, response = problem(http.StatusServiceUnavailable, "overloaded", "The test lets the node fail.")
	case err != nil:
		status, response = problem(http.StatusBadRequest, "invalid_request", err.Error())
	case unknown >= 0:
		detail := fmt.Sprintf("There is no rule %q: add it to the tokens of weirtest.NewNode.", steps[unknown].Rule)
		status, response = problem(http.StatusBadRequest, "unknown_rule", detail)
	case path == "/v1/check" || path == "/v1/reserve":
		response = n.decide(w.Header(), steps, body.Usage, path == "/v1/reserve")
	case path == "/v1/refund":
		n.add(body.Check, -costOf(body.Check))
		response = n.answer(body.Check, true)
	case path == "/v1/settle":
		status, response = n.settle(body)
	case path == "/v1/usage":
		keys := []object{}
		for _, one := range body.Keys {
			one.Rule = body.Rule
			keys = append(keys, object{"key": one.Key, "consistency": "exact", "usage": n.usage(one)})
		}
		response = object{"keys": keys}
	default:
		status, response = problem(http.StatusNotFound, "not_found", "The fake node does not have this path.")
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	// An error means that the client is gone.
	_ = json.NewEncoder(w).Encode(response)
}

func (n *Node) decide(header http.Header, steps []weir.Check, hasUsage, isReservation bool) object {
	n.checks = append(n.checks, steps...)
	isShort := func(step weir.Check) bool { return costOf(step) > n.remaining(step) }
	tightest := slices.IndexFunc(steps, isShort)
	allowed := tightest < 0
	var answers []object
	for index, step := range steps {
		if allowed {
			n.add(step, costOf(step))
			if index == 0 || n.remaining(step) < n.remaining(steps[tightest]) {
				tightest = index
			}
		}
		answers = append(answers, n.answer(step, allowed || !isShort(step)))
	}
	step, seconds := steps[tightest], int(period.Seconds())
	response := n.answer(step, allowed)
	response["steps"] = answers
	header.Set("RateLimit-Policy", fmt.Sprintf("%q;q=%d;w=%d", step.Rule, n.tokens[step.Rule], seconds))
	header.Set("RateLimit", fmt.Sprintf("%q;r=%d;t=%d", step.Rule, n.remaining(step), seconds))
	if !allowed {
		header.Set("Retry-After", strconv.Itoa(seconds))
	} else if isReservation {
		response["reservation"] = strconv.Itoa(len(n.reservations))
		n.reservations = append(n.reservations, steps)
	}
	if hasUsage {
		response["used"], response["usage"] = n.used[counter{step.Rule, step.Key}], n.usage(steps...)
	}
	return response
}

func (n *Node) settle(body request) (status int, _ object) {
	index, err := strconv.Atoi(body.Reservation)
	if err != nil || index < 0 || index >= len(n.reservations) {
		return problem(http.StatusBadRequest, "invalid_reservation", "This node has not made the reservation.")
	}
	response := object{"allowed": true, "reason": "under_limit"}
	for _, step := range n.reservations[index] {
		if cost, ok := body.Costs[step.Rule]; ok {
			n.add(step, cost-costOf(step))
		} else if body.Cost != nil {
			n.add(step, *body.Cost-costOf(step))
		}
		response = n.answer(step, true)
	}
	n.reservations[index] = nil
	return http.StatusOK, response
}

func (n *Node) answer(step weir.Check, allowed bool) object {
	answer := object{
		"allowed": allowed, "reason": "under_limit", "rule": step.Rule,
		"limit": n.tokens[step.Rule], "remaining": n.remaining(step), "resetMs": period.Milliseconds(),
	}
	if !allowed {
		answer["reason"], answer["retryAfterMs"] = "over_limit", period.Milliseconds()
	}
	return answer
}

func (n *Node) usage(steps ...weir.Check) (usage []object) {
	for _, step := range steps {
		usage = append(usage, object{
			"rule": step.Rule, "rate": fmt.Sprintf("%d/d", n.tokens[step.Rule]), "limit": n.tokens[step.Rule],
			"used": n.used[counter{step.Rule, step.Key}], "remaining": n.remaining(step), "renews": time.Now().UTC().Add(period),
		})
	}
	return usage
}

func (n *Node) add(step weir.Check, tokens int) {
	counter := counter{step.Rule, step.Key}
	n.used[counter] = max(0, n.used[counter]+tokens)
}

func (n *Node) remaining(step weir.Check) int {
	return max(0, n.tokens[step.Rule]-n.used[counter{step.Rule, step.Key}])
}

func costOf(step weir.Check) int {
	if step.Cost == nil {
		return 1
	}
	return *step.Cost
}

func problem(status int, code, detail string) (int, object) {
	return status, object{"status": status, "code": code, "detail": detail}
}
