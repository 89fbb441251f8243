package backendtest

import (
	"testing"

	"github.com/lockd-io/lockd/lockapi/backend"
)

func recallClauses() []clause {
	return []clause{
		{"a holder learns that its lock is wanted", recalls, wantedHolder},
	}
}

func wantedHolder(t *testing.T, b backend.Backend) {
	holder, other := newUser(t, b), newUser(t, b)
	n := name("wanted")
	g := holder.take(holder.Mutex(n))
	wanted := g.Wanted()
	other.busy(other.Mutex(n))
	select {
	case <-wanted:
		t.Fatal("a try makes the lock wanted")
	default:
	}
	p := other.queue(other.Mutex(n), 1)
	select {
	case <-wanted:
	case <-holder.ctx.Done():
		t.Fatal("the holder is not notified")
	}
	holder.release(g)
	other.granted(p)
}
