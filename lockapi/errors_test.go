package lockapi_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

func errorOf[T any](_ T, err error) error { return err }

func firstError[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		return err
	}
	return nil
}

// diagnosing is a backend that cannot be read, and says why.
type diagnosing struct {
	backend.Backend
	reportsTo *slog.Logger
}

func (*diagnosing) Inspect(context.Context, backend.Query) (backend.View, error) {
	return backend.View{}, lockapi.ErrUnavailable
}

func (*diagnosing) Diagnose() error { return errors.New("no quorum") }

func (b *diagnosing) ReportOutages(l *slog.Logger) func() {
	b.reportsTo = l
	return func() { b.reportsTo = nil }
}

func TestErrorsNameTheCallAndTheDiagnosis(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := &sessiontest.Line{Backend: w.Machine}
		c := w.clientOf(&diagnosing{Backend: l}, lockapi.Options{})
		x, y := w.Acquire(c.Mutex("x")), w.Take(c.RWMutex("y").RAcquire)
		l.Cut()
		w.Clients = nil // its Close fails
		brief := func() context.Context { return w.Timeout(time.Millisecond) }
		for call, err := range map[string]error{
			`acquire "z"`:            errorOf(c.Mutex("z").Acquire(brief())),
			`inspect "z"`:            errorOf(c.Inspect(brief(), "z")),
			`inspect "loaded"`:       errorOf(c.Load(brief(), "loaded")),
			`inspect "locked"`:       errorOf(c.Mutex("locked").IsLocked(brief())),
			`inspect "dry"`:          errorOf(c.All(lockapi.Shared("dry")).DryRun(brief())),
			`list "z"`:               firstError(c.List(brief(), "z")),
			`extend "x"`:             x.Extend(brief(), time.Hour),
			`store the value of "x"`: x.Store(brief(), "v"),
			`store the value of "z"`: c.StoreWithin(brief(), "z", "v"),
			`upgrade "y"`:            errorOf(y.Upgrade(brief())),
			`downgrade "x"`:          errorOf(x.Downgrade(brief())),
			`release "y"`:            y.Release(brief()),
			`close`:                  c.Close(brief()),
		} {
			text := fmt.Sprint(err)
			if !strings.HasPrefix(text, "lockapi: "+call) || !strings.HasSuffix(text, "no quorum") {
				t.Errorf("%s: got %v; want an error that names the call and ends with the diagnosis", call, err)
			}
		}
		assert.ErrorIs(t, c.Close(w.Ctx), lockapi.ErrUnknown, "the second Close")
		assert.ErrorIs(t, errorOf(jobview.ByAttention(c.ListJobs(brief(), ""))), lockapi.ErrUnavailable)
		assert.ErrorIs(t, errorOf(c.InspectJob(brief(), "j")), lockapi.ErrUnavailable)
	})
}

func TestOutagesAreReportedUntilClose(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		own := slog.New(slog.DiscardHandler)
		for given, want := range map[*slog.Logger]*slog.Logger{nil: slog.Default(), own: own} {
			b := &diagnosing{Backend: w.Machine}
			c := w.clientOf(b, lockapi.Options{Logger: given})
			require.Same(t, want, b.reportsTo, "outages go to another logger")
			require.NoError(t, c.Close(w.Ctx))
			require.Nil(t, b.reportsTo, "outages are still reported")
		}
	})
}

func TestMissingCapabilitiesAreErrors(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c := w.clientOf(&sessiontest.Limited{Backend: w.Machine}, lockapi.Options{})
		g, all := w.Acquire(c.Mutex("x")), c.All(lockapi.Exclusive("y"))
		for what, err := range map[string]error{
			"min hold":  all.WithMinHold(time.Second).Validate(),
			"job":       errorOf(c.Job("x", job.Spec{}).Tick(w.Ctx, nil)),
			"choice":    c.All(lockapi.Shared("y"), lockapi.Shared("z")).WithNeed(1).Validate(),
			"expect":    c.ExpectJob(w.Ctx, "j", time.Hour),
			"store":     g.Store(w.Ctx, "v"),
			"load":      errorOf(c.Load(w.Ctx, "x")),
			"upgrade":   errorOf(g.Upgrade(w.Ctx)),
			"downgrade": errorOf(g.Downgrade(w.Ctx)),
			"watch":     firstError(c.Watch(w.Ctx, "", 0)),
		} {
			assert.ErrorIs(t, err, lockapi.ErrUnsupported, what)
		}
		require.True(t, g.Valid(), "an unsupported call has ended the grant")
	})
}

func TestErrorsCarryTheirDetails(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		_, err := c.Mutex("x").TryAcquire(kit.GrantContext(w.Acquire(c.Mutex("x"))))
		deadlock, ok := errors.AsType[*lockapi.DeadlockError](err)
		if !ok || len(deadlock.Cycle) != 1 || deadlock.Cycle[0].Name != "x" ||
			!errors.Is(deadlock, lockapi.ErrDeadlock) {
			t.Errorf("%#v from %v", deadlock, err)
		}
		w.Take(c.All(lockapi.Permits("s", 1, 3)).Acquire)
		fixed := w.clientOf(&sessiontest.Limited{Backend: w.Machine}, lockapi.Options{})
		spec := lockapi.Permits("s", 1, 4)
		_, err = fixed.All(spec).DryRun(w.Ctx)
		conflict, ok := errors.AsType[*lockapi.ConflictError](err)
		if !ok || conflict.Spec != spec || conflict.Limit != 3 || !conflict.Semaphore {
			t.Errorf("%#v from %v", conflict, err)
		}
	})
}
