package session_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/testing/sessiontest"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// filed returns options with a session file.
func filed(path string) lockapi.Options { return lockapi.Options{SessionFile: path} }

func sessionFile(t *testing.T) string { return filepath.Join(t.TempDir(), "session") }

// resume calls Resume and fails the test on error.
func (w *world) resume(c *lockapi.Client) *lockapi.Resumed {
	w.T.Helper()
	found, err := c.Resume(w.Ctx)
	if err != nil {
		w.T.Fatal(err)
	}
	for _, g := range found.Grants {
		if !g.Valid() {
			w.T.Errorf("%q was resumed and is not valid", g.Name)
		}
	}
	return found
}

func (w *world) wantFile(path string, there bool) {
	w.T.Helper()
	info, err := os.Stat(path)
	if (err == nil) != there {
		w.T.Fatalf("session file: %v, want it there: %v", err, there)
	}
	if there && info.Mode().Perm() != 0o600 {
		w.T.Errorf("mode %v", info.Mode())
	}
	if left, _ := filepath.Glob(path + ".*"); len(left) > 0 {
		w.T.Errorf("left beside: %v", left)
	}
}

// A process crashes with grants of all modes, with waits, and with a lost response. The next one
// resumes all of them.
func TestResume(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := sessionFile(t)
		other, _ := w.Client(lockapi.Options{})
		held, soon := w.Take(other.Mutex("wanted").Acquire), w.Take(other.Mutex("soon").Acquire)
		old, l := w.Client(filed(path))
		kept := w.Take(old.Mutex("kept").WithOwner("me").WithMaxHold(time.Hour).Acquire)
		inner := w.Take(old.Mutex("kept").WithOwner("me").Acquire)
		all := w.Take(old.All(lockapi.Shared("b"), lockapi.Permits("a", 2, 3)).Acquire)
		w.wantFile(path, true)
		w.dying(old.Mutex("wanted").Acquire)
		w.dying(old.Mutex("soon").Acquire)
		l.Behave(sessiontest.LostAnswer(api.OpAcquire), func(api.Outcome) bool { return false })
		w.dying(old.Mutex("unheard").Acquire)
		l.Cut() // it is dead
		w.Release(soon)
		first := old.Session()

		c, _ := w.Client(filed(path))
		found := w.resume(c)
		if c.Session() != first {
			t.Errorf("session %d, want %d", c.Session(), first)
		}
		byName := map[string]*lockapi.Grant{}
		for _, g := range found.Grants[1:] { // the first is kept
			byName[g.Name] = g
		}
		if len(found.Grants) != 5 || byName["kept"] == nil || byName["a"] == nil || byName["soon"] == nil ||
			byName["unheard"] == nil {
			t.Fatalf("%+v", found.Grants)
		}
		if g := found.Grants[0]; g.Token != kept.Token || g.Owner() != "me" || g.Count() != 1 ||
			byName["kept"].Count() != 2 || byName["kept"].Token != inner.Token {
			t.Errorf("%+v, %+v", g, byName["kept"])
		}
		if g := byName["a"]; g.TokenOf("b") != all.TokenOf("b") || g.TokenOf("a") != all.TokenOf("a") || len(g.Held()) != 2 ||
			g.Held()[0].Permits != 2 || g.Held()[0].Limit != 3 || g.Owner() != "" {
			t.Errorf("%+v", g.Held())
		}
		if len(found.Waits) != 1 || found.Waits[0].Specs()[0] != lockapi.Exclusive("wanted") ||
			found.Waits[0].Owner() != "" || found.Waits[0].MaxHold() != 0 {
			t.Fatalf("%+v", found.Waits)
		}

		again := w.Take(c.Mutex("kept").WithOwner("me").Acquire) // the owner is unchanged
		if again.Token != kept.Token || again.Count() != 3 {
			t.Errorf("%+v", again)
		}
		if _, err := c.Mutex("unheard").TryAcquire(w.Ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("a new acquire is the owner of an old one: %v", err)
		}
		taken := w.Taking(found.Waits[0].Acquire)
		if v := w.Show("wanted"); len(v.Waiters) != 1 {
			t.Errorf("%+v", v.Waiters)
		}
		w.Release(held)
		w.Release(<-taken)
		assert.ErrorIs(t, found.Waits[0].Abandon(w.Ctx), lockapi.ErrInvalid, "the wait is over")
		for range 3 * api.WindowSize { // sequence numbers continue where they left off
			w.Release(w.Take(c.Mutex("y").Acquire))
		}
		time.Sleep(3 * ttl)
		for _, g := range found.Grants {
			if !g.Valid() {
				t.Errorf("%q is lost", g.Name)
			}
		}
		require.NoError(t, c.Close(w.Ctx))
		w.wantFile(path, false)
		for _, name := range []string{"kept", "a", "b", "soon", "unheard", "wanted"} {
			w.WantIdle(name)
		}
	})
}

// dying starts an acquire whose result is not used.
func (w *world) dying(acquire sessiontest.Acquiring) {
	ctx, cancel := context.WithCancel(w.Ctx)
	w.T.Cleanup(cancel)
	go func() { _, _ = acquire(ctx) }()
	synctest.Wait()
}

// The earlier process is not dead, but paused. When it continues, it is fenced, loses all its
// grants, sends nothing more, and opens no new session.
func TestCloneIsFenced(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := sessionFile(t)
		other, _ := w.Client(lockapi.Options{})
		blocking := w.Take(other.Mutex("wanted").Acquire)
		old, l := w.Client(filed(path))
		kept := w.Take(old.Mutex("kept").Acquire)
		failed := make(chan error, 2)
		acquire := func(name string) {
			_, err := old.Mutex(name).Acquire(w.Ctx)
			failed <- err
		}
		go acquire("wanted")
		synctest.Wait()
		ended := kept.Context()
		l.Cut()
		c, _ := w.Client(filed(path))
		found := w.resume(c)
		wakes := time.Now()
		l.Heal()
		select {
		case <-ended.Done():
		case <-time.After(ttl):
			t.Fatal("the clone goes on")
		}
		if cause := context.Cause(ended); !errors.Is(cause, lockapi.ErrLost) || !errors.Is(cause, lockapi.ErrFenced) {
			t.Errorf("cause %v", cause)
		}
		if d := time.Since(wakes); d > ttl/2 {
			t.Errorf("fenced after %v", d)
		}
		go acquire("more")
		for range 2 {
			assert.ErrorIs(t, <-failed, lockapi.ErrFenced, "acquire")
		}
		l.Forget()
		time.Sleep(3 * ttl)
		if n := len(l.Sent()); n != 0 {
			t.Errorf("the clone said %d things", n)
		}
		if err := kept.Release(w.Ctx); !errors.Is(err, lockapi.ErrFenced) || !errors.Is(err, lockapi.ErrLost) {
			t.Errorf("release: %v", err)
		}
		assert.NoError(t, old.Close(w.Ctx), "close")
		if _, err := old.Resume(w.Ctx); !errors.Is(err, lockapi.ErrClosed) {
			t.Errorf("resume: %v", err)
		}
		w.wantFile(path, true)
		if g := found.Grants[0]; !g.Valid() || g.Token != kept.Token || len(found.Waits) != 1 {
			t.Errorf("%+v", found)
		}
		// If several processes resume the session, the last one wins.
		third, _ := w.Client(filed(path))
		last := w.resume(third)
		<-found.Grants[0].Context().Done()
		if !last.Grants[0].Valid() {
			t.Error("the last one was fenced")
		}
		if _, err := c.Resume(w.Ctx); !errors.Is(err, lockapi.ErrFenced) {
			t.Errorf("resume of the fenced: %v", err)
		}
		w.Release(blocking)
		w.Release(w.Take(last.Waits[0].Acquire))
	})
}

// Grants are lost before the resume, and lost or granted during it, before and after each page is
// read. Everything that Resume returns is held, and later losses are reported.
func TestEventsWhileResuming(t *testing.T) {
	for step := 1; ; step++ {
		var reached atomic.Bool // set by whichever goroutine of the engine takes that step
		inWorld(t, func(t *testing.T, w *world) {
			path := sessionFile(t)
			other, _ := w.Client(lockapi.Options{})
			blocking := w.Take(other.Mutex("wanted").Acquire)
			old, l := w.Client(filed(path))
			w.Take(old.Mutex("kept").Acquire)
			w.Take(old.Mutex("gone").WithMaxHold(2 * time.Second).Acquire)
			w.Take(old.Mutex("going").WithMaxHold(4 * time.Second).Acquire)
			w.dying(old.Mutex("wanted").WithMaxHold(time.Minute).Acquire)
			l.Cut()
			time.Sleep(3 * time.Second) // and "gone" is
			w.Show("gone")

			c, l2 := w.Client(filed(path))
			var n atomic.Int64
			l2.Before(func() {
				if n.Add(1) == int64(step) {
					reached.Store(true)
					w.Release(blocking)
					time.Sleep(1500 * time.Millisecond) // and "going" is
					w.Show("going")
				}
			})
			found := w.resume(c)
			l2.Before(nil)
			if !reached.Load() {
				w.Release(blocking)
				time.Sleep(1500 * time.Millisecond)
			}
			held := map[string]*lockapi.Grant{}
			for _, g := range found.Grants {
				held[g.Name] = g
			}
			if len(found.Waits) > 0 {
				if held["wanted"] != nil {
					t.Errorf("step %d: it is held and waited for", step)
				}
				g := w.Take(found.Waits[0].Acquire)
				held[g.Name] = g
			}
			time.Sleep(ttl / 2) // a missed event has been redelivered by now
			for _, name := range []string{"kept", "wanted"} {
				if g := held[name]; g == nil || !g.Valid() || w.Show(name).Holders[0].Token != api.Token(g.Token) {
					t.Errorf("step %d: %q: %+v", step, name, held)
				}
			}
			if held["gone"] != nil || held["going"] != nil && held["going"].Valid() {
				t.Errorf("step %d: what was lost is held: %+v", step, held)
			}
			if g := held["going"]; g != nil && !errors.Is(context.Cause(g.Context()), lockapi.ErrLost) {
				t.Errorf("step %d: %v", step, context.Cause(g.Context()))
			}
			if all := l2.Executed(api.OpRenew); all[len(all)-1].Seen < 2 {
				t.Errorf("step %d: events are not acknowledged: %+v", step, all[len(all)-1])
			}
		})
		if !reached.Load() {
			if step < 5 {
				t.Errorf("only %d steps: nothing was tested", step)
			}
			return
		}
	}
}

// Reading the session's contents outlasts the local lease, although the session is still open. The
// client renews it, and no grant is lost.
func TestResumeReadsSlowly(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := sessionFile(t)
		old, l := w.Client(filed(path))
		w.Take(old.Mutex("x").Acquire)
		l.Cut()
		slow := &slowly{Line: &sessiontest.Line{Backend: w.Machine.Another()}, by: leaseDuration + 200*time.Millisecond}
		c := w.clientOf(slow, filed(path))
		if found := w.resume(c); len(found.Grants) != 1 || !found.Grants[0].Valid() || len(w.Show("x").Holders) != 1 {
			t.Errorf("%+v", found)
		}
	})
}

// A newer state machine shows a grant that this version does not understand. The client ignores it,
// even when its event is redelivered.
func TestUnknownGrantIsIgnored(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := sessionFile(t)
		other, _ := w.Client(lockapi.Options{})
		held := w.Take(other.Mutex("x").Acquire)
		old, l := w.Client(filed(path))
		w.dying(old.Mutex("x").Acquire)
		l.Cut()
		w.Release(held)
		c := w.clientOf(&paged{Backend: w.Machine.Another(), edit: func(v *backend.View) {
			for i := range v.Session.Grants {
				v.Session.Grants[i].Names = nil
			}
		}}, filed(path))
		if found := w.resume(c); len(found.Grants) != 0 {
			t.Errorf("%+v", found.Grants)
		}
		time.Sleep(3 * ttl)
		if v := w.Show("x"); len(v.Holders) != 1 || v.Holders[0].Session != api.SessionID(c.Session()) {
			t.Errorf("it was given up: %+v", v.Holders)
		}
	})
}

// slowly delays the first page.
type slowly struct {
	*sessiontest.Line
	by time.Duration
}

func (l *slowly) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	v, err := l.Line.Inspect(ctx, q)
	time.Sleep(l.by)
	l.by = 0
	return v, err
}

// A process crashes before or after each of its commands, and the next one resumes: it
// finds all grants, and can release them.
func TestCrashAtEveryStep(t *testing.T) {
	for step := 1; ; step++ {
		ran := false
		for _, after := range []bool{false, true} {
			inWorld(t, func(t *testing.T, w *world) {
				path := sessionFile(t)
				n := 0
				life := func() (acquired int) {
					c, bury := w.mortal(filed(path), func() bool { n++; return n == step }, after)
					defer bury()
					ctx, cancel := context.WithTimeout(w.Ctx, 3*time.Second)
					defer cancel()
					found, err := c.Resume(ctx)
					if err == nil {
						acquired += len(found.Grants)
					} else if !errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil {
						t.Errorf("step %d: resume: %v", step, err)
					}
					for _, name := range []string{"a", "b"} {
						if _, err := c.All(lockapi.Exclusive(name),
							lockapi.Permits(name+"/p", 1, 1)).WithOwner("me").TryAcquire(ctx); err == nil {
							acquired++
						}
					}
					return acquired
				}
				life()
				life() // it resumes, and might crash too
				ran = ran || n >= step
				c, _ := w.Client(filed(path))
				found, err := c.Resume(w.Ctx)
				if err != nil {
					t.Fatalf("step %d: %v", step, err)
				}
				for _, name := range []string{"a", "b"} {
					mine := 0
					for _, g := range found.Grants {
						if g.Name == name {
							mine++
						}
					}
					holders := w.Show(name).Holders
					if have := len(holders); have > 1 || have == 1 && (holders[0].Session != api.SessionID(c.Session()) ||
						int(holders[0].Count) != mine) || have == 0 && mine > 0 {
						t.Errorf("step %d: %+v, and %d grants were resumed", step, holders, mine)
					}
				}
				for _, g := range found.Grants {
					w.Release(g)
				}
				w.WantIdle("a")
				w.WantIdle("b")
			})
		}
		if !ran {
			if step < 10 {
				t.Errorf("only %d steps: nothing was tested", step)
			}
			return
		}
	}
}

// Each cause of a failed resume has its own error, and unrecognized files are left unchanged.
func TestResumeErrors(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		plain, _ := w.Client(lockapi.Options{})
		if _, err := plain.Resume(w.Ctx); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("without a file: %v", err)
		}
		path := sessionFile(t)
		c, l := w.Client(filed(path))
		if _, err := c.Resume(w.Ctx); !errors.Is(err, fs.ErrNotExist) || !errors.Is(err, lockapi.ErrSessionFile) {
			t.Errorf("no file: %v", err)
		}
		w.Take(c.Mutex("x").Acquire)
		if _, err := c.Resume(w.Ctx); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("after an acquire: %v", err)
		}
		second, l2 := w.Client(filed(path))
		_, err := second.Mutex("y").TryAcquire(w.Ctx)
		if !errors.Is(err, lockapi.ErrSessionFile) || len(l2.Sent()) != 0 {
			t.Errorf("an acquire over the session of another process: %v, %d commands", err, len(l2.Sent()))
		}
		l2.Cut()
		short, cancel := context.WithTimeout(w.Ctx, time.Second)
		defer cancel()
		if _, err := second.Resume(short); !errors.Is(err, lockapi.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("no node responds: %v", err)
		}
		l2.Heal()
		if found := w.resume(second); len(found.Grants) != 1 {
			t.Errorf("%+v", found)
		}
		resumes := l2.Sent(api.OpResume)
		for _, r := range resumes {
			if r.Nonce != resumes[0].Nonce {
				t.Error("a resume that was tried again is another one: a late copy would fence it")
			}
		}
		l.Cut()
		l2.Cut()
		time.Sleep(2 * ttl) // the session ends
		third, _ := w.Client(filed(path))
		if _, err := third.Resume(w.Ctx); !errors.Is(err, lockapi.ErrSessionGone) {
			t.Errorf("a session that has ended: %v", err)
		}
		w.wantFile(path, false)
		w.Release(w.Take(third.Mutex("x").Acquire))
		w.wantFile(path, true)
		assert.NoError(t, third.Close(w.Ctx))
		w.wantFile(path, false)
	})
}

// The client is closed while it resumes; the session stays for the next process.
func TestCloseWhileResuming(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := sessionFile(t)
		old, l := w.Client(filed(path))
		w.Take(old.Mutex("x").Acquire)
		l.Cut()
		c, l2 := w.Client(filed(path))
		l2.Cut()
		failed := make(chan error, 2)
		go func() { _, err := c.Resume(w.Ctx); failed <- err }()
		synctest.Wait()
		go func() { _, err := c.Mutex("y").Acquire(w.Ctx); failed <- err }()
		synctest.Wait()
		assert.NoError(t, c.Close(w.Ctx), "close")
		for range 2 {
			assert.ErrorIs(t, <-failed, lockapi.ErrClosed)
		}
		next, _ := w.Client(filed(path))
		if found := w.resume(next); len(found.Grants) != 1 {
			t.Errorf("%+v", found)
		}
	})
}

// If a resumed wait is abandoned, or its context ends, it leaves the queue. If its session
// ends, it queues again.
func TestResumedWaits(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := sessionFile(t)
		other, _ := w.Client(lockapi.Options{})
		blocking := w.Take(other.Mutex("x").Acquire)
		old, l := w.Client(filed(path))
		short, cancel := context.WithTimeout(w.Ctx, time.Minute)
		defer cancel()
		for range 4 {
			w.dying(old.Mutex("x").Acquire)
		}
		go func() { _, _ = old.Mutex("x").Acquire(short) }()
		synctest.Wait()
		l.Cut()
		c, l2 := w.Client(filed(path))
		found := w.resume(c)
		if len(found.Waits) != 5 {
			t.Fatalf("%+v", found)
		}
		assert.NoError(t, found.Waits[0].Abandon(w.Ctx), "abandon")
		ctx, stop := context.WithTimeout(w.Ctx, time.Second)
		defer stop()
		if _, err := found.Waits[1].Acquire(ctx); !errors.Is(err, context.DeadlineExceeded) ||
			!errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("its context ends: %v", err)
		}
		if _, err := found.Waits[4].Acquire(w.Ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("its own time is over: %v", err)
		}
		if v := w.Show("x"); len(v.Waiters) != 2 {
			t.Errorf("%+v", v.Waiters)
		}
		l2.Cut()
		done, stop2 := context.WithTimeout(w.Ctx, time.Second)
		defer stop2()
		if err := found.Waits[2].Abandon(done); !errors.Is(err, lockapi.ErrUnknown) ||
			!errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("abandon when no node responds: %v", err)
		}
		time.Sleep(2 * ttl) // and the session ends
		l2.Heal()
		if _, err := found.Waits[3].Acquire(w.Ctx); !errors.Is(err, lockapi.ErrSessionGone) {
			t.Errorf("its session has ended: %v", err)
		}
		w.Release(blocking)
		w.Release(w.Take(c.Mutex("x").Acquire))
		w.wantFile(path, true) // for the next session
	})
}
