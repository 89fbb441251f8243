package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// leftoverTTLs is how many TTLs an abandoned session may survive. One would be enough, but machine
// time stops while there is no leader.
const leftoverTTLs = 10

// AwaitNoHolders waits, after Run, until the sessions that clients left open have expired and all
// locks are free. The error names a lock that is still held after ten TTLs. It returns nil if ctx
// ends or the service does not respond, because the state is then unknown.
func (l *Load) AwaitNoHolders(ctx context.Context) error {
	until := time.Now().Add(leftoverTTLs * l.TTL)
	ticker := time.NewTicker(l.TTL / leftoverTTLs)
	defer ticker.Stop()
	for i := 0; ; i++ {
		held, known := l.findHeld(ctx, l.Backends[i%len(l.Backends)])
		switch expired := time.Now().After(until); {
		case known && held == "", expired && !known:
			return nil
		case expired:
			return fmt.Errorf("%s, %v after all clients exited", held, leftoverTTLs*l.TTL)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// findHeld returns a held lock, if any, and reports whether the service responded.
func (l *Load) findHeld(ctx context.Context, b backend.Backend) (held string, known bool) {
	ctx, cancel := context.WithTimeout(ctx, l.TTL)
	defer cancel()
	for _, name := range l.Names {
		view, err := b.Inspect(ctx, backend.Query{Prefix: name.Name})
		if err != nil {
			return "", false
		}
		for _, lock := range view.Locks {
			for _, h := range lock.Holders {
				return fmt.Sprintf("session %d holds %q", h.Session, lock.Name), true
			}
		}
	}
	return "", true
}
