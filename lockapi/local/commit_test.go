//go:build linux || darwin

package local

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// The entry that closes a dead process's session fits, however often that process has waited and
// however many clients request its locks at the same time.
func TestManyTriesAfterADeath(t *testing.T) {
	dir := t.TempDir()
	dead, b := mustOpen(t, dir), mustOpen(t, dir)
	take(t, b, "x", 1)
	waitOften(t, dead, newSession(t, dead, 2), backend.Exclusive("x"), 300)
	require.NoError(t, dead.Close())
	batch := make([]*call, batchMax)
	for i := range batch {
		batch[i] = newCall(&api.Command{Op: api.OpAcquire, Specs: []api.LockSpec{backend.Exclusive("x")}})
	}
	b.control.lock()
	b.mu.Lock()
	_ = b.advance()
	ends := b.deadUsers(batch)
	b.mu.Unlock()
	b.control.unlock()
	if len(ends) != 1 {
		t.Errorf("%d commands end one session", len(ends))
	}
}

// Inspect right after a holder's process has died shows the lock as free.
func TestInspectAfterADeath(t *testing.T) {
	dir := t.TempDir()
	dead, b := mustOpen(t, dir), mustOpen(t, dir)
	take(t, dead, "x", 1)
	require.NoError(t, dead.Close())
	if v, err := b.Inspect(t.Context(), backend.Query{Name: "x"}); err != nil || len(v.Locks[0].Holders) > 0 {
		t.Errorf("got %+v, %v; want no holder", v.Locks, err)
	}
}

// One process sends a full batch of commands, each of which admits hundreds of readers and uses
// much of an entry's budget. All complete, over several entries, and another process reaches the
// same state.
func TestExpensiveCommands(t *testing.T) {
	kit.Large(t)
	const readers = 300
	dir := t.TempDir()
	b, other := mustOpen(t, dir), mustOpen(t, dir)
	releases := make([]api.Command, batchMax)
	for i := range releases {
		name, id := fmt.Sprint("x", i), newSession(t, b, uint64(2*i+1))
		held := ask(t, b, api.Command{Op: api.OpAcquire, Session: id, Seq: 1, Specs: []api.LockSpec{backend.Exclusive(name)}})
		waitOften(t, b, newSession(t, b, uint64(2*i+2)), backend.Shared(name), readers)
		releases[i] = api.Command{Op: api.OpRelease, Session: id, Seq: 2, Mark: 1, Grant: held.Grant}
	}
	applied := func() api.Index {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.replica.state.Applied()
	}
	b.control.lock() // so that all are in the queue before the first is committed
	before := applied()
	answers := make(chan api.Result, batchMax)
	for _, c := range releases {
		go func() {
			r, err := b.Do(t.Context(), c)
			assert.NoError(t, err)
			answers <- r
		}()
	}
	for waiting := 0; waiting < batchMax; time.Sleep(time.Millisecond) {
		b.queue.mu.Lock()
		waiting = len(b.queue.calls)
		b.queue.mu.Unlock()
	}
	b.control.unlock()
	for range batchMax {
		if r := <-answers; r.Status != api.StatusOK {
			t.Errorf("got %+v; want StatusOK", r)
		}
	}
	take(t, other, "y", 1000)
	take(t, b, "z", 1001)
	if entries := applied() - before; entries < 8 {
		t.Errorf("%d commands, with %d readers each, were in %d entries", batchMax, readers, entries)
	}
}
