//go:build system

package etcd_test

import (
	"path/filepath"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/testing/storetest"
	"github.com/lockd-io/lockd/lockapi"
)

// A process with another's session file takes over its holds and waits, and fences it.
func TestResumeInAnotherProcess(t *testing.T) {
	s, ctx := startServers(t, 3), storetest.Context(t)
	o := lockapi.Options{SessionFile: filepath.Join(t.TempDir(), "session")}
	first, blocker := storetest.User(t, s.url(), o), storetest.User(t, s.url(), lockapi.Options{})
	theirs, err := blocker.Mutex("wanted").Acquire(ctx)
	require.NoError(t, err)
	_, err = first.All(lockapi.Exclusive("b"), lockapi.Permits("a", 2, 3)).Acquire(ctx)
	require.NoError(t, err)
	held, err := first.Mutex("x").WithOwner("o").Acquire(ctx)
	require.NoError(t, err)
	storetest.Queue(t, first.Mutex("wanted"))
	behind := storetest.Queue(t, blocker.Mutex("x"))

	second := storetest.User(t, s.url(), o)
	r, err := second.Resume(ctx)
	require.NoError(t, err)
	if len(r.Grants) != 2 || len(r.Waits) != 1 {
		t.Fatalf("%d grants, %d waits", len(r.Grants), len(r.Waits))
	}
	if both, x := r.Grants[0], r.Grants[1]; both.Name != "a" || both.TokenOf("b") == 0 || x.Name != "x" ||
		x.Owner() != "o" || x.Token <= held.Token {
		t.Errorf("%+v, %+v", both, x)
	}
	select {
	case <-held.Context().Done():
	case <-ctx.Done():
		t.Error("the first process is not told")
	}
	if err := held.Release(ctx); err == nil {
		t.Error("the first process has released the lock")
	}
	_, err = first.Mutex("y").Acquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrFenced, "the first process")
	if isOver(behind) {
		t.Error("two hold the lock")
	}
	_, err = second.Mutex("x").WithOwner("o").TryAcquire(ctx)
	assert.NoError(t, err, "the owner does not enter again")
	assert.NoError(t, theirs.Release(ctx))
	_, err = r.Waits[0].Acquire(ctx)
	assert.NoError(t, err, "the wait")
	assert.NoError(t, second.Close(ctx))
	_, err = behind.Result()
	assert.NoError(t, err, "after the end of the session")
	if _, err := storetest.User(t, s.url(), o).Resume(ctx); err == nil {
		t.Error("a session was resumed that has ended")
	}
}
