package backendtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

// A loss is a holder whose store can forget its locks, and a rival in another process.
type loss struct {
	*user
	rival  *user
	has    capability.Set
	forget func(t *testing.T, name string)
}

// RunLosses tests a backend whose store can lose a holder's keys: no call that would vouch for such
// a lock succeeds. Each call of open returns another process's backend for the same store, and
// forget deletes the keys of a lock from that store.
func RunLosses(t *testing.T, open func(t *testing.T) backend.Backend, forget func(t *testing.T, name string)) {
	for says, holds := range map[string]func(l *loss){
		"a release reports the loss":                 releaseReportsLoss,
		"an extension reports the loss":              extensionReportsLoss,
		"a block reports the loss":                   blockReportsLoss,
		"each reentrant release reports the loss":    reentryReportsLoss,
		"one lost name of several is a loss":         partReportsLoss,
		"a loss leaves the holder's other locks":     lossIsNarrow,
		"a release with a min hold reports the loss": minHoldReportsLoss,
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			rare := lockapi.Options{TTL: time.Hour} // so that no renewal finds the loss first
			b := open(t)
			holds(&loss{user: newUserWith(t, b, rare), rival: newUser(t, open(t)), has: b.Capabilities(), forget: forget})
		})
	}
}

// steal makes the store forget a lock, and gives it to the rival.
func (l *loss) steal(name string) *lockapi.Grant {
	l.t.Helper()
	l.forget(l.t, name)
	return l.rival.take(l.rival.Mutex(name))
}

// lost expects a call to report the loss.
func (l *loss) lost(call string, err error) {
	l.t.Helper()
	if !errors.Is(err, lockapi.ErrLost) {
		l.t.Errorf("%s: %v; want: %v", call, err, lockapi.ErrLost)
	}
}

// eachKind takes each kind of lock that the backend has, and calls use after the rival has stolen
// it. The rival must keep it.
func (l *loss) eachKind(use func(kind string, g *lockapi.Grant)) {
	kinds := map[string]lockapi.LockSpec{"mutex": lockapi.Exclusive(name("lost")), "reader": lockapi.Shared(name("lost"))}
	if l.has.Semaphores {
		kinds["semaphore"] = lockapi.Permits(name("lost"), 1, 2)
	}
	for kind, spec := range kinds {
		g := l.take(l.All(spec).WithMaxHold(time.Hour))
		stolen := l.steal(spec.Name)
		use(kind, g)
		l.rival.release(stolen)
	}
}

func releaseReportsLoss(l *loss) {
	l.eachKind(func(kind string, g *lockapi.Grant) {
		l.lost("release of a "+kind, g.Release(l.ctx))
		l.lost("second release of a "+kind, g.Release(l.ctx))
	})
	g := l.take(l.Mutex(name("free")))
	l.forget(l.t, g.Name)
	l.lost("release without a rival", g.Release(l.ctx))
}

func extensionReportsLoss(l *loss) {
	l.eachKind(func(kind string, g *lockapi.Grant) {
		l.lost("extension of a "+kind, g.Extend(l.ctx, 2*time.Hour))
		if g.Valid() {
			l.t.Errorf("the grant of a %s is still valid", kind)
		}
		l.lost("release of a "+kind, g.Release(l.ctx))
	})
}

func blockReportsLoss(l *loss) {
	n := name("block")
	l.lost("Do", l.Mutex(n).Do(l.ctx, func(context.Context, lockapi.Token) error {
		l.steal(n)
		return nil
	}))
}

func reentryReportsLoss(l *loss) {
	m := l.Mutex(name("again")).WithReentrantOwner("o")
	outer, inner := l.take(m), l.take(m)
	stolen := l.steal(outer.Name)
	l.lost("inner release", inner.Release(l.ctx))
	l.lost("outer release", outer.Release(l.ctx))
	l.rival.release(stolen)
}

func partReportsLoss(l *loss) {
	tag := "{" + name("part") + "}" // for a Redis Cluster
	g := l.take(l.All(lockapi.Exclusive(tag+"kept"), lockapi.Exclusive(tag+"lost")))
	stolen := l.steal(tag + "lost")
	l.lost("release", g.Release(l.ctx))
	l.rival.release(stolen)
}

func lossIsNarrow(l *loss) {
	kept, g := l.take(l.Mutex(name("kept")).WithMaxHold(time.Hour)), l.take(l.Mutex(name("lost")))
	l.steal(g.Name)
	l.lost("release", g.Release(l.ctx))
	if err := kept.Extend(l.ctx, 2*time.Hour); err != nil {
		l.t.Errorf("extension of another lock: %v", err)
	}
	l.release(kept)
}

func minHoldReportsLoss(l *loss) {
	m := l.Mutex(name("kept")).WithMinHold(time.Hour)
	if !l.has.MinHold {
		l.refused(m, lockapi.ErrUnsupported)
		return
	}
	g := l.take(m)
	stolen := l.steal(g.Name)
	l.lost("release", g.Release(l.ctx))
	l.rival.release(stolen)
}
