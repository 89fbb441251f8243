//go:build linux || darwin

package local

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func mustOpen(t *testing.T, dir string) *Backend {
	t.Helper()
	b, err := Open(t.Context(), dir)
	require.NoError(t, err)
	t.Cleanup(func() { _ = b.Close() })
	return b
}

func newSession(t *testing.T, b *Backend, nonce uint64) api.SessionID {
	t.Helper()
	r, err := b.Do(t.Context(), api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: nonce}, TTL: api.Hour})
	require.NoError(t, err)
	return r.Session
}

// take has b acquire a lock in a new session.
func take(t *testing.T, b *Backend, name string, nonce uint64) api.Result {
	t.Helper()
	return ask(t, b, api.Command{
		Op: api.OpAcquire, Session: newSession(t, b, nonce), Seq: 1, Specs: []api.LockSpec{backend.Exclusive(name)},
	})
}

// ask sends a command of a new session.
func ask(t *testing.T, b *Backend, c api.Command) api.Result {
	t.Helper()
	c.Mark = 1
	r, err := b.Do(t.Context(), c)
	require.NoError(t, err)
	return r
}

// waitOften has a session wait for a lock many times.
func waitOften(t *testing.T, b *Backend, id api.SessionID, want api.LockSpec, times int) {
	t.Helper()
	for i := range times {
		r := ask(t, b, api.Command{
			Op: api.OpAcquire, Session: id, Seq: api.Seq(i + 1), Owner: fmt.Sprint(i), Wait: api.Hour,
			Specs: []api.LockSpec{want},
		})
		if r.Status != api.StatusQueued {
			t.Fatalf("got %+v; want StatusQueued", r)
		}
	}
}

// The directory is from an earlier boot, whose last process held the order lock. All locks are free
// and tokens keep increasing, even if the clock went back. Open fails while live processes use the
// directory.
func TestNextBoot(t *testing.T) {
	dir := t.TempDir()
	b := mustOpen(t, dir)
	held := take(t, b, "x", 1)
	if held.Status != api.StatusOK {
		t.Fatalf("got %+v; want StatusOK", held)
	}
	b.control.lock()
	b.control.boot[0]++
	b.control.unlock()
	if _, err := Open(t.Context(), dir); !errors.Is(err, lockapi.ErrInvalid) ||
		!strings.Contains(err.Error(), "another boot ID") {
		t.Errorf("got %v; want ErrInvalid because of the other boot", err)
	}
	const ahead = 1 << 60 // as if it had been the year 2100
	b.control.token.Store(ahead)
	b.control.order.Store(writerOf(7, 7).ticket())
	require.NoError(t, b.Close())
	next := mustOpen(t, dir)
	if r := take(t, next, "x", 1); r.Status != api.StatusOK || r.Token <= ahead {
		t.Errorf("got %+v; want a grant with a higher token", r)
	}
}

// A boot uses more tokens than the safety margin, and then the clock goes back. The next boot
// continues after the highest token used, not after the previous boot's first.
func TestTokensOfALongBoot(t *testing.T) {
	dir := t.TempDir()
	const ahead = 1 << 60 // as if it had been the year 2100
	var last api.Token
	for boot := range 3 {
		b := mustOpen(t, dir)
		if boot == 0 {
			b.control.token.Store(ahead)
		} else {
			b.control.token.Store(0) // as if it had begun with small tokens
			if first := take(t, b, "x", 1).Token; first <= last {
				t.Errorf("boot %d: token %d after %d", boot, first, last)
			}
			last = take(t, b, "y", 2).Token
		}
		b.control.boot[0]++
		require.NoError(t, b.Close())
	}
}

// Directories created in succession have different tokens, even within a second.
func TestTokensOfNewDirectories(t *testing.T) {
	dir := t.TempDir()
	var last api.Token
	for i := range 5 {
		b := mustOpen(t, dir+"/"+string(rune('a'+i)))
		first := take(t, b, "x", 1).Token
		if first <= last {
			t.Errorf("token %d after %d", first, last)
		}
		last = take(t, b, "y", 2).Token
	}
}
