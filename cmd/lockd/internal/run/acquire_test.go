package run

import (
	"context"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A fault is what is wrong with a fakeService.
type fault struct {
	downFor    time.Duration // reads get no response for this long
	readErr    error         // the result of every read
	silentFrom api.Op        // this op and the later ones get no response
	caveat     string
	before     func(api.Command) error // if it fails, the command is rejected
}

// A fakeService is an in-memory service in which the client "other" holds the lock "held". A second
// client waits for "held" and "queued" together, so "queued" has a waiter but no holder.
type fakeService struct {
	backend.Backend
	fault
	upAt time.Time
}

func newFakeService(t *testing.T, f fault) *fakeService {
	t.Helper()
	b := mem.New()
	another := b.Another()
	t.Cleanup(func() { _, _ = b.Close(), another.Close() })
	holder, waiter := newClient(t, b), newClient(t, b)
	_, err := holder.Mutex("held").Acquire(t.Context())
	require.NoError(t, err)
	go func() { _, _ = waiter.All(lockapi.Exclusive("held"), lockapi.Exclusive("queued")).Acquire(t.Context()) }()
	for lock := (lockapi.LockInfo{}); lock.WaiterCount == 0; time.Sleep(time.Millisecond) {
		lock, _ = holder.Inspect(t.Context(), "queued")
	}
	return &fakeService{another, f, time.Now().Add(f.downFor)}
}

func newClient(t *testing.T, b backend.Backend) *lockapi.Client {
	t.Helper()
	client, err := lockapi.New(b, lockapi.Options{Label: "other", TTL: time.Hour})
	require.NoError(t, err)
	t.Cleanup(func() { _ = closeClient(client, closeTimeoutLost, nil) })
	return client
}

func (s *fakeService) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if s.silentFrom != 0 && c.Op >= s.silentFrom {
		<-ctx.Done()
		return api.Result{}, lockapi.ErrUnknown
	}
	if s.before != nil {
		if err := s.before(c); err != nil {
			return api.Result{}, err
		}
	}
	return s.Backend.Do(ctx, c)
}

func (s *fakeService) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	select {
	case <-ctx.Done():
		return backend.View{}, ctx.Err()
	case <-time.After(time.Until(s.upAt)):
	}
	if s.readErr != nil {
		return backend.View{}, s.readErr
	}
	return s.Backend.Inspect(ctx, q)
}

func (s *fakeService) Capabilities() capability.Set {
	c := s.Backend.Capabilities()
	c.Caveat = s.caveat
	return c
}

// wantExit checks the exit code that err causes, and matches pattern against output and err.
func wantExit(t *testing.T, err error, output string, code int, pattern string) {
	t.Helper()
	got := 0
	if err != nil {
		got, output = cli.ExitCode(err), output+err.Error()
	}
	if got != code || !regexp.MustCompile(pattern).MatchString(output) {
		t.Errorf("exit code %d with %q, want %d with %q", got, output, code, pattern)
	}
}

// An acquire gives up on time, and reports another holder only if the service said so.
func TestAcquireGivesUp(t *testing.T) {
	const unset, s, down = -1, time.Second, time.Hour
	const unavailable, held = cli.ExitUnavailable, cli.ExitNotAcquired
	for _, c := range []struct {
		name, lock string
		fault      fault
		wait, took time.Duration
		code       int
		says       string
	}{
		{"no leader", "a", fault{downFor: down}, unset, 30 * s, unavailable, `within 30s at .*; run lockd status$`},
		{"no leader, long wait", "a", fault{downFor: down}, 60 * s, 30 * s, unavailable, `within 30s`},
		{"no leader, try", "a", fault{downFor: down}, 0, 30 * s, unavailable, `within 30s`},
		{"a tick during an election", "a", fault{downFor: 29 * s}, 0, 29 * s, 0, `^$`},
		{"no session", "a", fault{silentFrom: api.OpOpen}, 60 * s, 60 * s, unavailable, `^"a": `},
		{"no session, try", "a", fault{silentFrom: api.OpOpen}, 0, 30 * s, unavailable, `^"a": `},
		{"no response", "a", fault{silentFrom: api.OpAcquire}, 60 * s, 60 * s, unavailable, `1m0s, so the holder is unknown`},
		{"no response, try", "a", fault{silentFrom: api.OpAcquire}, 0, 30 * s, unavailable, `30s, so the holder is unknown`},
		{"held, try", "held", fault{}, 0, 0, held, `\(--wait 0s\): held by other since `},
		{"an election is not waiting", "held", fault{downFor: 7 * s}, 10 * s, 17 * s, held, `10s\): held by other since `},
		{"only a queue", "queued", fault{}, 10 * s, 10 * s, held, `^"queued": not acquired: .* 10s\)$`},
		{"no right to read", "a", fault{readErr: lockapi.ErrForbidden}, 0, 0, 0, `^$`},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFakeService(t, c.fault)
				f := runFlags{wait: optionalDuration{c.wait, c.wait != unset}, request: lockRequest{names: []string{c.lock}}}
				f.addFlags(&cobra.Command{})
				start := time.Now()
				_, err := f.acquire(t.Context(), b, newClient(t, b), nil, io.Discard)
				wantExit(t, cli.WithExitCode(err), "", c.code, c.says)
				if took := time.Since(start); took < c.took-s/10 || took > c.took+s {
					t.Errorf("took %v, want %v", took, c.took)
				}
			})
		})
	}
}

// A signal ends the wait, and run then dies of it.
func TestSignalWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFakeService(t, fault{})
		signals := make(chan os.Signal, 1)
		time.AfterFunc(time.Minute, func() { signals <- syscall.SIGTERM })
		f := runFlags{request: lockRequest{names: []string{"held"}}}
		_, err := f.acquire(t.Context(), b, newClient(t, b), signals, io.Discard)
		wantExit(t, err, "", 143, `^exit code`)
	})
}

// After five seconds, and then once a minute, run logs why it is waiting.
func TestReportWait(t *testing.T) {
	for _, c := range []struct {
		names string
		fault fault
		wait  time.Duration
		says  string
	}{
		{"held", fault{}, time.Minute, `^lockd: waiting for "held": held by other since .*\n$`},
		{"queued held", fault{}, time.Minute, `: "held": held by other since `},
		{"queued a", fault{}, time.Minute, `: other clients are ahead`},
		{"a", fault{}, time.Minute, `: the service is not granting locks yet; run lockd status\n$`},
		{"a", fault{}, 5500 * time.Millisecond, `^$`}, // granted just after the read
		{"held", fault{downFor: time.Hour}, time.Minute, `: no response yet from `},
		{"held", fault{}, 4900 * time.Millisecond, `^$`},
		{"held", fault{}, 3 * time.Minute, `^(lockd: waiting for .*\n){3}$`},
		{"held", fault{downFor: time.Hour}, 5500 * time.Millisecond, `^$`}, // ends during the read
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.wait)
			defer cancel()
			var out strings.Builder
			f := runFlags{request: lockRequest{names: strings.Fields(c.names)}}
			f.reportWait(ctx, newFakeService(t, c.fault), &out)
			wantExit(t, nil, out.String(), 0, c.says)
		})
	}
}
