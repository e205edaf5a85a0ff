package weir

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

// A look-up that takes longer is slow, if the name has had an address before.
const slowLookup = 50 * time.Millisecond

// A dialer uses the last address of its name if the look-up fails or is slow. Connections are replaced all
// the time, and a failing name server should not turn the limiter off.
type dialer struct {
	network, address string
	// resolver is nil for the default one.
	resolver *net.Resolver
	last     atomic.Pointer[string]
}

func (d *dialer) dial(ctx context.Context) (net.Conn, error) {
	last := d.last.Load()
	if last == nil {
		return d.dialName(ctx, nil)
	}
	type result struct {
		socket net.Conn
		err    error
	}
	var isResolved atomic.Bool
	results, unwanted := make(chan result), make(chan struct{})
	defer close(unwanted)
	// It goes on after a slow look-up, so that the next connection has the new address.
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), connectTimeout)
		defer cancel()
		socket, err := d.dialName(ctx, &isResolved)
		select {
		case results <- result{socket, err}:
		case <-unwanted:
			if err == nil {
				socket.Close()
			}
		}
	}()
	slow := time.NewTimer(slowLookup)
	defer slow.Stop()
	select {
	case r := <-results:
		if isResolved.Load() {
			return r.socket, r.err
		}
	case <-slow.C:
		if isResolved.Load() {
			r := <-results
			return r.socket, r.err
		}
	}
	return new(net.Dialer).DialContext(ctx, d.network, *last)
}

func (d *dialer) dialName(ctx context.Context, isResolved *atomic.Bool) (net.Conn, error) {
	named := net.Dialer{Resolver: d.resolver}
	if isResolved != nil {
		named.Control = func(string, string, syscall.RawConn) error {
			isResolved.Store(true)
			return nil
		}
	}
	socket, err := named.DialContext(ctx, d.network, d.address)
	if err == nil && d.network == "tcp" {
		if address := socket.RemoteAddr().String(); address != d.address {
			d.last.Store(&address)
		}
	}
	return socket, err
}
