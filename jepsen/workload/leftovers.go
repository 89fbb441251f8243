package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// leftoverTTLs is how many TTLs the sessions of clients that left may live. One would
// do, but the machine's time stands still while there is no leader.
const leftoverTTLs = 10

// AwaitNoHolders waits until the names are free after Run: clients left without closing
// their sessions, which have to expire. The error says what is still held after ten
// TTLs. It is nil if ctx ends or the service does not answer: then it is not known.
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
			return fmt.Errorf("%s, %v after everybody has left it", held, leftoverTTLs*l.TTL)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// findHeld returns a lock that is held, if there is one, and whether the service
// answered.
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
