package weir

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// A check with an id is sent again so often. A proxy that reloads can break the next connections, too.
const maxRepeats = 3

// A node is an address at which Weir answers.
type node struct {
	deadline  time.Duration
	connector *connector
	// Calls that the node holds until their turn have their own pool, so that others do not wait for them.
	shared, held *pool
	streams      *streams
	breaker      breaker
	// answers counts the calls that the node has answered.
	answers atomic.Uint64

	address string
	reports []report
}

func newNode(address string, options Options) (_ *node, ok bool) {
	connector, ok := newConnector(address, options)
	n := &node{address: address, deadline: options.Deadline, connector: connector}
	n.shared = &pool{connector: connector, size: maxSharedConnections, deadline: options.Deadline}
	n.held = &pool{connector: connector, size: maxHeldCalls}
	n.streams = &streams{pool: n.shared}
	return n, ok
}

func (n *node) close() {
	n.connector.generation.Add(1)
	n.shared.closeStale()
	n.held.closeStale()
	n.streams.closeStale()
}

func (n *node) poolFor(call *call) *pool {
	if call.hold > 0 {
		return n.held
	}
	return n.shared
}

// ask sends a call, which has the time rest. If another node can be asked, this one has half
// of it. It keeps all of it once it has a call that waits for its turn or cannot be repeated.
func (n *node) ask(ctx context.Context, call *call, body []byte, rest time.Duration, hasNext bool) (answer reply, spent time.Duration, err error) {
	timeout := min(rest, n.deadline)
	share, staysIfSent := timeout, call.hold > 0 || !call.repeatable
	if hasNext {
		share /= 2
	}
	if !staysIfSent {
		timeout = share
	}
	checkID := ""
	if n.shared.usesIDs.Load() && fitsStream(call, body) {
		checkID = fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64())
	}
	e := n.post(call, body, timeout, checkID)
	spent = e.await(ctx, share)
	mayBeCounted := false
	for repeats := 0; checkID != "" && repeats < maxRepeats && spent < share && e.isBroken(); repeats++ {
		mayBeCounted = mayBeCounted || e.reply.Failure.MayBeCounted
		e = n.post(call, body, timeout-spent, checkID)
		spent += e.await(ctx, share-spent)
	}
	if sent, _ := e.state(); staysIfSent && sent.link != nil && !e.isDone() {
		spent += e.await(ctx, rest-spent)
	}
	if e.isDone() {
		n.record(e.reply.Failure)
		answer, err = e.reply, e.err
		if failure := answer.Failure; failure != nil && failure.isForeign {
			failure.Detail = fmt.Sprintf("The response of %s is not from a Weir node (%s): check which server uses this address.", n.address, failure.Detail)
		}
	} else {
		answer = failed(n.giveUp(e, max(share, n.deadline/2), ctx.Err() != nil))
	}
	if mayBeCounted && answer.Failure != nil {
		answer.Failure.MayBeCounted = true
	}
	return answer, spent, err
}

func (n *node) post(call *call, body []byte, timeout time.Duration, checkID string) *exchange {
	e := &exchange{
		call: call, body: body, checkID: checkID, timeoutMs: max(1, timeout.Milliseconds()),
		posted: time.Now(), answersBefore: n.answers.Load(), done: make(chan struct{}),
	}
	if call.hold > 0 {
		n.held.post(e)
	} else {
		n.streams.post(e)
	}
	return e
}

// giveUp returns the failure of an exchange that has not ended. The node is judged only if it had
// a fair part of the time patience. Otherwise the client waits for it in the background.
func (n *node) giveUp(e *exchange, patience time.Duration, isCancelled bool) *Failure {
	e.abandon()
	sent, _ := e.state()
	waited := time.Since(e.posted)
	if sent.link != nil {
		waited = time.Since(sent.at)
	}
	later := patience - min(waited, patience/2)
	blamesNode := false
	switch {
	case isCancelled && e.call.hold > 0 && sent.link != nil:
		// Only the end of the connection frees the place. Then a probe must show whether the node is silent.
		sent.carrier.drop(e)
		rule, key := e.call.body.first().Rule, e.call.body.first().Key
		time.AfterFunc(later, func() {
			if n.answers.Load() == e.answersBefore && sent.link.generation == n.connector.generation.Load() {
				n.probe(rule, key)
			}
		})
	case isCancelled || waited < patience/2:
		go func() {
			if e.await(context.Background(), later); e.isDone() {
				n.record(e.reply.Failure)
			} else {
				n.judgeSilence(e, patience)
			}
		}()
	default:
		blamesNode = n.judgeSilence(e, patience)
	}
	detail := fmt.Sprintf("No response within %v.", n.deadline+e.call.hold)
	if sent.link == nil {
		detail = fmt.Sprintf("No connection was ready within %v.", n.deadline)
	}
	return &Failure{Code: "deadline", Detail: detail, MayBeCounted: sent.link != nil, isOwn: !blamesNode}
}

// judgeSilence ends the wait for an abandoned exchange, and counts it if the node is the cause.
func (n *node) judgeSilence(e *exchange, patience time.Duration) (blamesNode bool) {
	if sent, _ := e.state(); sent.link != nil {
		blamesNode = sent.link.lose(sent.isReused)
		sent.carrier.drop(e)
	} else {
		// Otherwise it has waited for other calls of this process.
		pool := n.poolFor(e.call)
		blamesNode = pool.connectingFor() >= patience/2 || pool.bridgeSilentFor() >= patience
	}
	// A node that answers other calls is not silent. It accepts a burst of new connections slowly.
	blamesNode = blamesNode && n.answers.Load() == e.answersBefore
	n.record(&Failure{isOwn: !blamesNode})
	return blamesNode
}

func (n *node) record(failure *Failure) {
	if failure == nil {
		n.answers.Add(1)
	} else if failure.isOwn {
		return
	}
	n.breaker.record(time.Now(), failure)
	for index := range n.reports {
		if report := &n.reports[index]; showsHealth(failure) {
			report.sendTo(n.connector)
		} else {
			report.isRefused.Store(false)
		}
	}
}

// probe finds out whether the node answers, with a check that takes nothing.
// An error of the caller is an answer, too.
func (n *node) probe(rule, key string) {
	call := &call{path: checkPath, body: requestBody{Rule: rule, Key: key, Cost: Tokens(0)}, repeatable: true}
	body, _ := json.Marshal(call.body)
	_, _, _ = n.ask(context.Background(), call, body, n.deadline, false)
}
