package conformance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A rival competes with the client under test, and reports what is really held. No fault affects
// it. Its methods add the trial's prefix to names, and end the trial if they fail.
type rival interface {
	// inspect returns a lock. A fake reports only HolderCount and WaiterCount.
	inspect(name string) lockapi.LockInfo
	// try returns nil if the lock is held.
	try(name string) *rivalGrant
	wait(name string) *rivalWait
	// revoke ends the holds of a lock, as an operator would.
	revoke(name string)
	close(ctx context.Context)
}

type rivalGrant struct {
	Name    string
	Token   clientdriver.Token
	release func()
}

// A rivalWait is an acquire that waits indefinitely.
type rivalWait struct {
	done   <-chan struct{}
	result func() *rivalGrant // only after done is closed
}

func (w *rivalWait) Done() <-chan struct{} { return w.done }

func (t *trial) inspect(name string) lockapi.LockInfo { return t.rival.inspect(name) }

// awaitLock waits until a lock has that many holders and waiters.
func (t *trial) awaitLock(name string, holders, waiters int) {
	t.poll(fmt.Sprintf("%q to have %d holders and %d waiters", name, holders, waiters), func() bool {
		info := t.inspect(name)
		return info.HolderCount == holders && info.WaiterCount == waiters
	})
}

// rivalTries returns nil if the lock is held.
func (t *trial) rivalTries(name string) *rivalGrant {
	g := t.rival.try(name)
	if g == nil {
		t.note("rival", "finds %q held", name)
	} else {
		t.note("rival", "holds %q with token %d", name, g.Token)
	}
	return g
}

func (t *trial) rivalWaits(name string) *rivalWait {
	t.note("rival", "requests %q", name)
	return t.rival.wait(name)
}

func (t *trial) rivalGets(w *rivalWait) *rivalGrant {
	t.await(w.done, "the rival to get the lock")
	g := w.result()
	t.note("rival", "holds %q with token %d", g.Name, g.Token)
	return g
}

func (t *trial) rivalAcquires(name string) *rivalGrant { return t.rivalGets(t.rivalWaits(name)) }

func (t *trial) rivalReleases(g *rivalGrant) {
	t.note("rival", "releases %q", g.Name)
	g.release()
}

func (t *trial) forceRelease(name string) {
	t.note("operator", "revokes %q", name)
	t.rival.revoke(name)
}

// A goRival is the Go client of the suite's cluster.
type goRival struct {
	t      *trial
	client *lockapi.Client
}

func newGoRival(t *trial) *goRival {
	client, err := lockapi.New(t.suite.Cluster,
		lockapi.Options{TTL: longTTL, Label: "conformance rival", Logger: slog.New(slog.DiscardHandler)})
	t.must(err)
	return &goRival{t, client}
}

func (r *goRival) inspect(name string) lockapi.LockInfo {
	ctx, cancel := r.t.step()
	defer cancel()
	info, err := r.client.Inspect(ctx, r.t.prefix+name)
	r.t.must(err)
	return info
}

func (r *goRival) try(name string) *rivalGrant {
	ctx, cancel := r.t.step()
	defer cancel()
	g, err := r.client.Mutex(r.t.prefix + name).TryAcquire(ctx)
	if errors.Is(err, lockapi.ErrNotAcquired) {
		return nil
	}
	return r.granted(g, err)
}

func (r *goRival) wait(name string) *rivalWait {
	p := r.client.Mutex(r.t.prefix + name).AcquireAsync(r.t.ctx)
	return &rivalWait{p.Done(), func() *rivalGrant { return r.granted(p.Result()) }}
}

func (r *goRival) granted(g *lockapi.Grant, err error) *rivalGrant {
	r.t.must(err)
	return &rivalGrant{g.Name, clientdriver.Token(g.Token), func() {
		ctx, cancel := r.t.step()
		defer cancel()
		r.t.must(g.Release(ctx))
	}}
}

func (r *goRival) revoke(name string) {
	ctx, cancel := r.t.step()
	defer cancel()
	_, err := r.t.suite.Operator.ForceRelease(ctx, r.t.prefix+name, 0, 0)
	r.t.must(err)
}

func (r *goRival) close(ctx context.Context) {
	for _, name := range r.t.jobs { // or they would raise alarms from tomorrow on
		_ = r.client.ForgetJob(ctx, name)
	}
	_ = r.client.Close(ctx)
}
