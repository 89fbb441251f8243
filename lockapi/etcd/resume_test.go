//go:build system

package etcd_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
)

// A process with another's session file takes over its holds and waits, and fences it.
func TestResumeInAnotherProcess(t *testing.T) {
	s, ctx := startServers(t, 3), testContext(t)
	o := lockapi.Options{SessionFile: filepath.Join(t.TempDir(), "session")}
	first, blocker := user(t, s.url(), o), user(t, s.url(), lockapi.Options{})
	theirs, err := blocker.Mutex("wanted").Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := first.All(lockapi.Exclusive("b"), lockapi.Permits("a", 2, 3)).Acquire(ctx); err != nil {
		t.Fatal(err)
	}
	held, err := first.Mutex("x").WithOwner("o").Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}
	waits(t, first.Mutex("wanted"))
	behind := waits(t, blocker.Mutex("x"))

	second := user(t, s.url(), o)
	r, err := second.Resume(ctx)
	if err != nil {
		t.Fatal(err)
	}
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
	if _, err := first.Mutex("y").Acquire(ctx); !errors.Is(err, lockapi.ErrFenced) {
		t.Errorf("the first process: %v", err)
	}
	if isOver(behind) {
		t.Error("two hold the lock")
	}
	if _, err := second.Mutex("x").WithOwner("o").TryAcquire(ctx); err != nil {
		t.Errorf("the owner does not enter again: %v", err)
	}
	if err := theirs.Release(ctx); err != nil {
		t.Error(err)
	}
	if _, err := r.Waits[0].Acquire(ctx); err != nil {
		t.Errorf("the wait: %v", err)
	}
	if err := second.Close(ctx); err != nil {
		t.Error(err)
	}
	if _, err := behind.Result(); err != nil {
		t.Errorf("after the end of the session: %v", err)
	}
	if _, err := user(t, s.url(), o).Resume(ctx); err == nil {
		t.Error("a session was resumed that has ended")
	}
}
