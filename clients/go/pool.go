package weir

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Further calls wait for a free connection. No pool keeps more idle ones.
	maxSharedConnections = 64
	// Checks share so many while their stream is replaced. Dozens would overload a node that was only stalled.
	bridgeConnections = 3
)

var errUnusable = errors.New("the connection takes no more requests")

// A pool sends exchanges to one node as requests of HTTP/1.1. It follows no redirect.
// An http.Transport cannot do this job: it has no maximum age, and fails a request that could share a connection.
type pool struct {
	connector *connector
	size      int
	deadline  time.Duration
	// offered is when a response has last offered a stream.
	offered atomic.Pointer[time.Time]
	// usesIDs says whether the last answer to a check has asked for ids.
	usesIDs atomic.Bool

	mutex sync.Mutex
	// The last one of idle is used first.
	idle             []*connection
	waiting          []*exchange
	open, connecting int
	// connectingSince is when an attempt to connect has last succeeded, or has begun as the only one.
	connectingSince time.Time
	// bridgeSince is when the stream has expired whose checks the pool carries. It is zero if none is replaced.
	bridgeSince time.Time
	// heard is the time of the last response.
	heard time.Time
}

// A connection of a pool has one exchange at a time.
type connection struct {
	*link
	pool *pool
	// exchange changes under the mutex of the pool.
	exchange *exchange
}

func (p *pool) post(e *exchange) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.waiting = append(p.waiting, e)
	for len(p.idle) > 0 {
		c := p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		// After a request is written, the end of the connection does not say whether it was executed.
		if !isClosedByPeer(c.socket) && p.use(c, true) {
			return
		}
		c.interrupt()
	}
	// Attempts of earlier calls may hang, so they do not count for this one.
	p.connect(e)
}

// beginBridge makes checks share a few connections until endBridge.
func (p *pool) beginBridge() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.bridgeSince = time.Now()
}

// endBridge removes the exchanges that wait for a connection, so that they can be posted again.
func (p *pool) endBridge() (waiting []*exchange) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	waiting, p.waiting, p.bridgeSince = p.waiting, nil, time.Time{}
	return waiting
}

// bridgeSilentFor is how long the node has answered nothing since its stream expired.
func (p *pool) bridgeSilentFor() time.Duration {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.bridgeSince.IsZero() || p.heard.After(p.bridgeSince) {
		return 0
	}
	return time.Since(p.bridgeSince)
}

// sizeFor is the number of connections up to which an exchange opens one. It needs the mutex.
func (p *pool) sizeFor(e *exchange) int {
	if p.bridgeSince.IsZero() || !fitsStream(e.call, e.body) {
		return p.size
	}
	// If the node answers requests, a stream that takes so long may have lost its first packets.
	if p.heard.After(p.bridgeSince) && time.Since(p.bridgeSince) >= p.deadline {
		return p.size
	}
	return bridgeConnections
}

// connectingFor is how long the pool has tried to connect without success.
func (p *pool) connectingFor() time.Duration {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.connecting == 0 {
		return 0
	}
	return time.Since(p.connectingSince)
}

// closeStale closes the idle connections that take no more calls.
func (p *pool) closeStale() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for _, c := range p.idle {
		if !c.takesCalls(time.Now()) {
			c.interrupt()
		}
	}
}

// use gives a free connection the next exchange, or keeps it for later. If it returns false,
// the connection must close. It needs the mutex.
func (p *pool) use(c *connection, isReused bool) bool {
	now := time.Now()
	if !c.takesCalls(now) {
		return false
	}
	for len(p.waiting) > 0 {
		if e := p.next(); e.begin(sending{carrier: c, link: c.link, isReused: isReused, at: now}) {
			c.exchange = e
			go c.write(e)
			return true
		}
	}
	if len(p.idle) >= maxSharedConnections {
		return false
	}
	p.idle = append(p.idle, c)
	return true
}

// next removes the exchange that has waited longest. It needs the mutex.
func (p *pool) next() *exchange {
	e := p.waiting[0]
	p.waiting[0], p.waiting = nil, p.waiting[1:]
	return e
}

// connect opens one more connection if the pool has room for the exchange. It needs the mutex.
func (p *pool) connect(e *exchange) {
	if p.open+p.connecting >= p.sizeFor(e) {
		return
	}
	if p.connecting++; p.connecting == 1 {
		p.connectingSince = time.Now()
	}
	go func() {
		if link, err := p.connector.open(); err != nil {
			p.connectFailed(err)
		} else {
			p.serve(&connection{link: link, pool: p})
		}
	}()
}

// replace opens a connection in the place of one that has ended, if an exchange needs it. It needs the mutex.
func (p *pool) replace() {
	if len(p.waiting) > p.connecting {
		p.connect(p.waiting[0])
	}
}

func (p *pool) connectFailed(err error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.connecting--
	// Without files, calls wait for the connections that exist. Those of held calls are not free soon.
	if isExhaustion(err) && p.open > 0 && len(p.waiting) > 0 && p.waiting[0].call.hold == 0 {
		return
	}
	// A timeout may come from a pause of this process. Callers have their own, which does not count pauses.
	netError, isNetError := errors.AsType[net.Error](err)
	isTimeout := isNetError && netError.Timeout()
	// One attempt fails one caller, and the exchanges before it whose callers are gone.
	for len(p.waiting) > 0 {
		_, isAbandoned := p.waiting[0].state()
		if isAbandoned || !isTimeout {
			p.next().fail(err)
		}
		if !isAbandoned {
			break
		}
	}
	p.replace()
}

// serve reads the responses of a new connection until it ends.
func (p *pool) serve(c *connection) {
	defer time.AfterFunc(time.Until(c.expires), p.closeStale).Stop()
	var err error
	p.mutex.Lock()
	p.open, p.connecting, p.connectingSince = p.open+1, p.connecting-1, time.Now()
	if !p.use(c, false) {
		err = errUnusable
	}
	p.mutex.Unlock()
	for err == nil {
		err = c.read()
	}
	c.socket.Close()
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.open--
	p.idle = slices.DeleteFunc(p.idle, func(other *connection) bool { return other == c })
	if c.exchange != nil {
		c.exchange.fail(fmt.Errorf("the connection to %s broke: %w", p.connector.address, err))
		c.exchange = nil
	}
	p.replace()
}

func (c *connection) write(e *exchange) {
	wish := ""
	if e.call.hold > 0 {
		wish = "Weir-Wait: true\r\n"
	} else if fitsStream(e.call, e.body) {
		wish = streamHeader + ": " + streamProtocol + "\r\n"
	}
	if e.checkID != "" {
		wish += "Weir-Check-Id: " + e.checkID + "\r\n"
	}
	const request = "POST %s HTTP/1.1\r\n%s%sContent-Type: application/json\r\nContent-Length: %d\r\nWeir-Timeout-Ms: %d\r\n\r\n%s"
	// After an error, the reader gets an early response or an error, too.
	_, _ = fmt.Fprintf(c.writer, request, e.call.path, c.connector.fields, wish, len(e.body), e.timeoutMs, e.body)
}

// read waits for a response, and ends its exchange. After an error the connection must close.
func (c *connection) read() error {
	reader := c.nextMessage()
	response, err := http.ReadResponse(reader, nil)
	for err == nil && response.StatusCode < http.StatusOK {
		response, err = http.ReadResponse(reader, nil)
	}
	if err != nil {
		return err
	}
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.Header.Get(streamHeader) == streamProtocol {
		now := time.Now()
		c.pool.offered.Store(&now)
	}
	c.pool.mutex.Lock()
	e := c.exchange
	c.exchange, c.pool.heard = nil, time.Now()
	if e == nil || response.Close || reader.Buffered() > 0 || !c.pool.use(c, true) {
		err = errUnusable
	}
	c.pool.mutex.Unlock()
	if e != nil {
		if e.call.path == checkPath && response.StatusCode == http.StatusOK {
			c.pool.usesIDs.Store(response.Header.Get("Weir-Use-Ids") != "")
		}
		e.end(parseResponse(e.call, response.StatusCode, response.Header, text))
	}
	return err
}

// drop closes the connection, unless the exchange has ended.
func (c *connection) drop(e *exchange) {
	c.pool.mutex.Lock()
	defer c.pool.mutex.Unlock()
	if c.exchange == e {
		c.exchange = nil
		c.interrupt()
	}
}
