package lockapi_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/serving/agent"
	"github.com/lockd-io/lockd/internal/session"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A restart is a service, an operator, and a program that runs twice with one session file.
type restart struct {
	*testing.T
	operator             *agent.Agent
	before, after, other *lockapi.Client
}

func newRestart(t *testing.T) *restart {
	service, began := mem.New(), time.Now()
	t.Cleanup(func() { _ = service.Close() })
	b := session.Clocked{Backend: service, Now: func() time.Duration { return time.Since(began) }}
	start := func(file string) *lockapi.Client {
		c, err := lockapi.New(b, lockapi.Options{SessionFile: file})
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close(context.Background()) })
		return c
	}
	operator, err := agent.New(b, agent.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = operator.Close(context.Background()) })
	file := filepath.Join(t.TempDir(), "session")
	return &restart{t, operator, start(file), start(file), start("")}
}

func (r *restart) resume() *lockapi.Resumed {
	found, err := r.after.Resume(r.Context())
	require.NoError(r.T, err)
	return found
}

// try checks the outcome of a TryAcquire.
func (r *restart) try(m *lockapi.Mutex, want error) *lockapi.Grant {
	r.Helper()
	g, err := m.TryAcquire(r.Context())
	require.ErrorIs(r.T, err, want)
	return g
}

// resumeWait returns a resumed wait for m, and the grant that blocks it.
func (r *restart) resumeWait(m *lockapi.Mutex) (*lockapi.Waiting, *lockapi.Grant) {
	blocking := r.try(r.other.Mutex("x").WithHoldKey("k"), nil)
	m.AcquireAsync(r.Context())
	synctest.Wait()
	return r.resume().Waits[0], blocking
}

// A resumedOption says how an option shows in a grant of x that a later process has.
type resumedOption struct {
	with func(*restart, *lockapi.Mutex) *lockapi.Mutex
	// check is nil if the option is rejected together with a session file.
	check func(*restart, *lockapi.Grant)
}

var everyDay = job.Spec{Name: "daily", Schedule: job.Every(24 * time.Hour), Zone: "UTC"}

var resumedOptions = map[string]resumedOption{
	"WithOwner": {
		func(_ *restart, m *lockapi.Mutex) *lockapi.Mutex { return m.WithOwner("o") },
		func(r *restart, g *lockapi.Grant) {
			if again := r.try(r.after.Mutex("x").WithOwner("o"), nil); again.Token != g.Token || g.Owner() != "o" {
				r.Errorf("owner %q, tokens %d and %d", g.Owner(), g.Token, again.Token)
			}
		},
	},
	"WithMaxHold": {
		func(_ *restart, m *lockapi.Mutex) *lockapi.Mutex { return m.WithMaxHold(time.Minute) },
		func(r *restart, g *lockapi.Grant) {
			time.Sleep(time.Minute - time.Millisecond)
			if g.Valid() {
				r.Error("the client does not give up first")
			}
			time.Sleep(time.Second)
			r.try(r.other.Mutex("x"), nil)
		},
	},
	"WithMinHold": {
		func(_ *restart, m *lockapi.Mutex) *lockapi.Mutex { return m.WithMinHold(time.Minute) },
		func(r *restart, g *lockapi.Grant) {
			require.NoError(r.T, g.Release(r.Context()))
			r.try(r.other.Mutex("x"), lockapi.ErrNotAcquired)
		},
	},
	"WithMaxWaiters": { // it applies only when the request arrives
		func(_ *restart, m *lockapi.Mutex) *lockapi.Mutex { return m.WithMaxWaiters(1) },
		func(r *restart, g *lockapi.Grant) { require.NoError(r.T, g.Release(r.Context())) },
	},
	"WithHoldKey": {
		func(r *restart, m *lockapi.Mutex) *lockapi.Mutex {
			hold := api.Write{Name: "x", Kind: api.WritePut, Value: `{"KeyHash":"` + api.HashHoldKey("k") + `"}`}
			_, err := r.operator.Write(r.Context(), "", []api.Write{hold}, 0)
			require.NoError(r.T, err)
			return m.WithHoldKey("k")
		},
		func(r *restart, g *lockapi.Grant) {
			r.try(r.other.Mutex("x").WithHoldKey("k"), lockapi.ErrNotAcquired)
			require.NoError(r.T, g.Release(r.Context()))
			r.try(r.other.Mutex("x"), lockapi.ErrNotAcquired) // the manual hold remains
		},
	},
	"WithJob": {
		func(_ *restart, m *lockapi.Mutex) *lockapi.Mutex { return m.WithJob(everyDay) },
		func(r *restart, g *lockapi.Grant) {
			require.NoError(r.T, g.Finish(r.Context(), job.EndOf(nil)))
			r.try(r.other.Mutex("x").WithJob(everyDay), lockapi.ErrNotDue)
		},
	},
	"WithReport": { // the function ends with its process: see TestTheLossOfAResumedGrantIsReported
		func(_ *restart, m *lockapi.Mutex) *lockapi.Mutex { return m },
		func(r *restart, g *lockapi.Grant) { require.NoError(r.T, g.Release(r.Context())) },
	},
	"WithCache": {with: func(_ *restart, m *lockapi.Mutex) *lockapi.Mutex { return m.WithCache(time.Minute) }},
}

func TestEveryOptionIsTestedAcrossAResume(t *testing.T) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	method, found := regexp.MustCompile(`(?m)^func \(\w+ \*?[A-Z]\w*\) (With[A-Z]\w*)\(`), map[string]bool{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range method.FindAllStringSubmatch(string(source), -1) {
			found[match[1]] = true
			if _, tested := resumedOptions[match[1]]; !tested {
				t.Errorf("%s: add %s to resumedOptions", file, match[1])
			}
		}
	}
	if len(found) < len(resumedOptions) {
		t.Errorf("found only %v", found)
	}
}

// inRestart runs a subtest in virtual time.
func inRestart(t *testing.T, name string, test func(*restart)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(newRestart(t)) })
	})
}

func TestOptionsAcrossAResume(t *testing.T) {
	for name, o := range resumedOptions {
		if o.check == nil {
			inRestart(t, name, func(r *restart) { r.try(o.with(r, r.before.Mutex("x")), lockapi.ErrInvalid) })
			continue
		}
		inRestart(t, name+"/held", func(r *restart) {
			r.try(o.with(r, r.before.Mutex("x")), nil)
			o.check(r, r.resume().Grants[0])
		})
		inRestart(t, name+"/waiting", func(r *restart) {
			wait, blocking := r.resumeWait(o.with(r, r.before.Mutex("x")))
			require.NoError(r.T, blocking.Release(r.Context()))
			g, err := wait.Acquire(r.Context())
			require.NoError(r.T, err)
			o.check(r, g)
		})
		inRestart(t, name+"/not requested again without it", func(r *restart) {
			wait, blocking := r.resumeWait(o.with(r, r.before.Mutex("x")))
			_, err := r.operator.EndSession(r.Context(), api.SessionID(r.after.Session()))
			require.NoError(r.T, err)
			require.NoError(r.T, blocking.Release(r.Context()))
			ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
			defer cancel()
			_, err = wait.Acquire(ctx)
			require.ErrorIs(r.T, err, lockapi.ErrSessionGone)
		})
	}
}

// These reports name the run by the token of y, but a resumed grant's first name is x.
func TestResumedRunIsReportedWithoutARelease(t *testing.T) {
	resume := func(r *restart) *lockapi.Grant {
		_, err := r.before.All(lockapi.Exclusive("y"), lockapi.Exclusive("x")).WithJob(everyDay).TryAcquire(r.Context())
		require.NoError(r.T, err)
		return r.resume().Grants[0]
	}
	inRestart(t, "close", func(r *restart) {
		require.NoError(r.T, r.after.FinishAndClose(r.Context(), resume(r), job.EndOf(nil)))
		r.try(r.other.Mutex("x").WithJob(everyDay), lockapi.ErrNotDue)
	})
	inRestart(t, "lost", func(r *restart) {
		g := resume(r)
		_, err := r.operator.EndSession(r.Context(), api.SessionID(r.after.Session()))
		require.NoError(r.T, err)
		require.ErrorIs(r.T, g.Finish(r.Context(), job.EndOf(nil)), lockapi.ErrLost)
		r.try(r.other.Mutex("x").WithJob(everyDay), lockapi.ErrNotDue)
	})
}
