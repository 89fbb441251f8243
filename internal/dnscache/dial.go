package dnscache

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// dialStagger is how long one of a name's addresses has before the next is dialed too, as in
// package net.
const dialStagger = 300 * time.Millisecond

// A Dial connects to HOST:PORT.
type Dial = func(ctx context.Context, address string) (net.Conn, error)

// Dialer returns a Dial that resolves a name with Resolve, and passes its addresses to connect.
// The error is the first address's.
func (c *Cache) Dialer(connect Dial) Dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		addresses, err := c.Resolve(ctx, address)
		if len(addresses) == 0 {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
		var preferred atomic.Pointer[error] // the other addresses might be of a family that this host lacks
		conn, err := Race(ctx, addresses, dialStagger, func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := connect(ctx, address)
			if err != nil && address == addresses[0] {
				preferred.Store(&err)
			}
			return conn, err
		})
		if first := preferred.Load(); err != nil && first != nil {
			return nil, *first
		}
		return conn, err
	}
}

// Race returns the first connection to any of the addresses, of which there must be one, and closes
// the others. It dials the next address after a failure, or after stagger. If all fail, the error
// is the last one.
func Race[Conn io.Closer](
	ctx context.Context, addresses []string, stagger time.Duration,
	connect func(ctx context.Context, address string) (Conn, error),
) (none Conn, last error) {
	if len(addresses) == 1 {
		return connect(ctx, addresses[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn Conn
		err  error
	}
	results := make(chan result)
	try := func(address string) {
		conn, err := connect(ctx, address)
		select {
		case results <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}
	for started, failed := 0, 0; failed < len(addresses); {
		var next <-chan time.Time
		if started < len(addresses) {
			go try(addresses[started])
			started++
			next = time.After(stagger)
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.conn, nil
			}
			last = r.err
			failed++
		case <-next:
		case <-ctx.Done():
			return none, context.Cause(ctx)
		}
	}
	return none, last
}
