package session_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
)

// Files that are damaged, have a later version, or are not session files are neither used nor
// overwritten, and the error says which.
func TestUnrecognizedSessionFiles(t *testing.T) {
	secret := strings.Repeat("ab", 32)
	for content, want := range map[string]string{
		``:                            "it is damaged, or not a session file",
		`{"format":"lockd session","`: "it is damaged, or not a session file",
		`my diary`:                    "it is damaged, or not a session file",
		`{"a":1}`:                     "it is damaged, or not a session file",
		`[]`:                          "it is damaged, or not a session file",
		`{"format":"diary","version":1,"session":"7","secret":"` + secret +
			`"}`: "it is not a session file",
		`{"format":"lockd session","version":0,"session":"7","secret":"` + secret +
			`"}`: "it is not a session file",
		`{"format":"lockd session","version":1,"session":"7","secret":"` + secret +
			`"} more`: "it is not a session file",
		`{"format":"lockd session","version":1,"session":"7","secret":"` + secret + `"}` +
			strings.Repeat(" ", 5000): "it is not a session file",
		`{"format":"lockd session","version":2,"session":"7","secret":"","new":1}`: "it has a later version, 2",
		`{"format":"lockd session","version":1,"session":"0","secret":"` + secret +
			`"}`: "the session or the secret is missing",
		`{"format":"lockd session","version":1,"session":"7","secret":"abcd"}`: "the session or the secret is missing",
		`{"format":"lockd session","version":1,"session":"7","secret":"` + strings.Repeat("xy", 32) +
			`"}`: "it is damaged, or not a session file",
	} {
		inWorld(t, func(t *testing.T, w *world) {
			path := sessionFile(t)
			require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
			c, l := w.Client(filed(path))
			_, resume := c.Resume(w.Ctx)
			_, acquire := c.Mutex("x").TryAcquire(w.Ctx)
			for what, err := range map[string]error{"resume": resume, "acquire": acquire} {
				if !errors.Is(err, lockapi.ErrSessionFile) || !strings.Contains(err.Error(), want) ||
					!strings.Contains(err.Error(), path) {
					t.Errorf("%s of %q: %v", what, content, err)
				}
			}
			if n := len(l.Sent()); n != 0 {
				t.Errorf("%q: %d commands were sent", content, n)
			}
			if now, err := os.ReadFile(path); err != nil || string(now) != content {
				t.Errorf("%q became %q, %v", content, now, err)
			}
		})
	}
}

// A session that cannot be saved is closed unused, because it could not be resumed after a crash.
func TestSessionFileCannotBeWritten(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := filepath.Join(t.TempDir(), "no such directory", "session")
		c, l := w.Client(filed(path))
		_, err := c.Mutex("x").TryAcquire(w.Ctx)
		if !errors.Is(err, lockapi.ErrSessionFile) || !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%v", err)
		}
		for _, s := range l.Executed() {
			if s.Op.String() != "open" && s.Op.String() != "close" {
				t.Errorf("%v was sent", s.Op)
			}
		}
		require.NoError(t, os.Mkdir(filepath.Dir(path), 0o700))
		w.Release(w.Take(c.Mutex("x").Acquire))
		w.wantFile(path, true)
		require.NoError(t, os.WriteFile(path, []byte("mine now"), 0o600))
		assert.NoError(t, c.Close(w.Ctx), "close")
		if now, err := os.ReadFile(path); err != nil || string(now) != "mine now" {
			t.Errorf("%q, %v", now, err)
		}
	})
}

// Another process has saved its session in the file. This client neither overwrites it with its
// next session nor removes it.
func TestSessionFileOfAnotherProcess(t *testing.T) {
	for _, expired := range []bool{false, true} {
		inWorld(t, func(t *testing.T, w *world) {
			path := sessionFile(t)
			c, l := w.Client(filed(path))
			w.Acquire(c.Mutex("x"))
			require.NoError(t, os.Remove(path))
			other, _ := w.Client(filed(path))
			w.Acquire(other.Mutex("y"))
			if expired {
				l.Cut()
				time.Sleep(2 * ttl)
				l.Heal()
				if _, err := c.Mutex("x").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrSessionFile) ||
					!strings.Contains(err.Error(), "session 2 of another process") {
					t.Error(err)
				}
			}
			assert.NoError(t, c.Close(w.Ctx))
			w.wantFile(path, true)
		})
	}
}

// A process that does not know yet that it was fenced closes its client. The file now belongs to
// the process that has resumed the session.
func TestFencedClientKeepsTheFile(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := sessionFile(t)
		old, l := w.Client(filed(path))
		w.Acquire(old.Mutex("x"))
		data, _ := os.ReadFile(path)
		if err := os.WriteFile(path, fmt.Appendf(nil, "%-4096s", data), 0o600); err != nil { // the maximum size
			t.Fatal(err)
		}
		l.Behave(nil, func(api.Outcome) bool { return false })
		c, _ := w.Client(filed(path))
		w.resume(c)
		assert.NoError(t, old.Close(w.Ctx))
		w.wantFile(path, true)
	})
}
