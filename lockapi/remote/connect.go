package remote

import (
	"context"
	"net"
	"sync"
	"time"
)

// connect opens a TCP connection. The kernel repeats a lost SYN ever more rarely, and would be slow
// to notice the end of a partition, so connect makes another attempt every connectTimeout. The
// first attempt continues, because Options.Dial might just be slow. Only one gets a handshake.
func (b *Backend) connect(ctx context.Context, address string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	try := func(ctx context.Context) {
		conn, err := b.options.dialClear(ctx, address)
		if err != nil && ctx.Err() != nil {
			return
		}
		select {
		case results <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	attempts.Go(func() { try(ctx) })
	for {
		select {
		case r := <-results:
			return r.conn, r.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(connectTimeout):
			attempts.Go(func() {
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				// With a deadline, the attempt could fail just before ctx ends, and so end the
				// first.
				defer time.AfterFunc(connectTimeout, cancel).Stop()
				try(ctx)
			})
		}
	}
}
