package conformance

import (
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/lockapi"
)

// The methods here act through the Go client, which no fault affects. Like the client's methods,
// they add the trial's prefix to names.

// inspect returns a lock as the cluster has it.
func (t *trial) inspect(name string) lockapi.LockInfo {
	ctx, cancel := t.step()
	defer cancel()
	info, err := t.rival.Inspect(ctx, t.prefix+name)
	t.must(err)
	return info
}

// awaitLock waits until a lock has that many holders and waiters.
func (t *trial) awaitLock(name string, holders, waiters int) {
	t.poll(fmt.Sprintf("%q to have %d holders and %d waiters", name, holders, waiters), func() bool {
		info := t.inspect(name)
		return info.HolderCount == holders && info.WaiterCount == waiters
	})
}

// rivalTries returns nil if the lock is held.
func (t *trial) rivalTries(name string) *lockapi.Grant {
	ctx, cancel := t.step()
	defer cancel()
	g, err := t.rival.Mutex(t.prefix + name).TryAcquire(ctx)
	if errors.Is(err, lockapi.ErrNotAcquired) {
		t.note("rival", "finds %q held", name)
		return nil
	}
	t.must(err)
	t.note("rival", "holds %q with token %d", name, g.Token)
	return g
}

func (t *trial) rivalWaits(name string) *lockapi.Pending {
	t.note("rival", "requests %q", name)
	return t.rival.Mutex(t.prefix + name).AcquireAsync(t.ctx)
}

func (t *trial) rivalGets(p *lockapi.Pending) *lockapi.Grant {
	t.await(p.Done(), "the rival to get the lock")
	g, err := p.Result()
	t.must(err)
	t.note("rival", "holds %q with token %d", g.Name, g.Token)
	return g
}

func (t *trial) rivalAcquires(name string) *lockapi.Grant { return t.rivalGets(t.rivalWaits(name)) }

func (t *trial) rivalReleases(g *lockapi.Grant) {
	ctx, cancel := t.step()
	defer cancel()
	t.note("rival", "releases %q", g.Name)
	t.must(g.Release(ctx))
}

// forceRelease revokes a lock, as an operator would.
func (t *trial) forceRelease(name string) {
	ctx, cancel := t.step()
	defer cancel()
	t.note("operator", "revokes %q", name)
	_, err := t.suite.Cluster.ForceRelease(ctx, t.prefix+name, 0, 0)
	t.must(err)
}
