package weir

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// A connection may outlast the call that began it, and serve a later one.
	connectTimeout = 5 * time.Second
	// A connection takes calls for a random time between these, so that it follows changes of a proxy or of DNS.
	minAge, maxAge = 12 * time.Second, 15 * time.Second
	// Enough for the usage of 1,000 keys with 8 limits.
	maxResponseBytes = 4 << 20
)

// A connector opens connections to one address. It uses no proxy of the environment.
type connector struct {
	dialer
	// tls is nil for http and unix.
	tls     *tls.Config
	timeout time.Duration
	// fields are the header lines of every request.
	fields string
	// generation rises when a kept connection fails. Older connections then take no more calls.
	generation atomic.Uint64
}

func newConnector(address string, options Options) (_ *connector, ok bool) {
	path, isUnix := strings.CutPrefix(address, "unix:")
	if isUnix && path != "" {
		address = "http://localhost"
	}
	origin := strings.TrimSuffix(address, "/")
	parsed, err := url.Parse(origin)
	if err != nil || parsed.Hostname() == "" || origin != "http://"+parsed.Host && origin != "https://"+parsed.Host {
		return nil, false
	}
	c := &connector{timeout: max(connectTimeout, options.Deadline), fields: "Host: " + parsed.Host + "\r\n"}
	if options.Token != "" {
		c.fields += "Authorization: Bearer " + options.Token + "\r\n"
	}
	port := "80"
	if parsed.Scheme == "https" {
		port, c.tls = "443", cmp.Or(options.TLS.Clone(), &tls.Config{})
		c.tls.ServerName = cmp.Or(c.tls.ServerName, parsed.Hostname())
		// net/http adds h2 to a configuration that it uses, and this client speaks HTTP/1.1. Clone shares the list.
		c.tls.NextProtos = slices.DeleteFunc(slices.Clone(c.tls.NextProtos), func(name string) bool { return name == "h2" })
	}
	c.network, c.address = "tcp", net.JoinHostPort(parsed.Hostname(), cmp.Or(parsed.Port(), port))
	if isUnix {
		c.network, c.address = "unix", path
	}
	return c, true
}

func (c *connector) open() (*link, error) {
	l := &link{connector: c, generation: c.generation.Load(), expires: time.Now().Add(minAge + rand.N(maxAge-minAge))}
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	socket, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	l.socket, l.writer, l.input.R = socket, socket, socket
	if c.tls != nil {
		secure := tls.Client(socket, c.tls)
		if err := secure.HandshakeContext(ctx); err != nil {
			socket.Close()
			return nil, err
		}
		l.writer, l.input.R = secure, secure
	}
	l.reader = bufio.NewReader(&l.input)
	return l, nil
}

// isExhaustion says whether this process lacks files or memory.
// It compares texts, because the error of a name look-up does not wrap its cause.
func isExhaustion(err error) bool {
	causes := []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM}
	return slices.ContainsFunc(causes, func(cause error) bool { return strings.Contains(err.Error(), cause.Error()) })
}

// A link is an open connection, for requests or for a stream. One goroutine reads it, and closes it in the end.
type link struct {
	connector  *connector
	generation uint64
	expires    time.Time
	// socket is below TLS.
	socket net.Conn
	writer io.Writer
	reader *bufio.Reader
	input  io.LimitedReader
}

// nextMessage returns the reader, which then ends after maxResponseBytes.
func (l *link) nextMessage() *bufio.Reader {
	l.input.N = maxResponseBytes
	return l.reader
}

func (l *link) takesCalls(now time.Time) bool {
	return now.Before(l.expires) && l.generation == l.connector.generation.Load()
}

// interrupt makes reads and writes fail. Unlike Close, it does not wait for them.
func (l *link) interrupt() {
	// An error means that the socket is closed.
	_ = l.socket.SetDeadline(time.Unix(1, 0))
}

// lose notes that a call got no response, and says whether that counts against the node. A NAT or a proxy
// may have lost a kept connection, and all others with it. Only a new one shows the state of the node.
func (l *link) lose(isReused bool) (blamesNode bool) {
	if isReused {
		l.connector.generation.CompareAndSwap(l.generation, l.generation+1)
		return false
	}
	return l.generation == l.connector.generation.Load()
}
