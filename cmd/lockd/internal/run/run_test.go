package run

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A silentBackend responds only to commands that precede the op in from.
type silentBackend struct {
	*mem.Backend
	from fsm.Op
}

func (g silentBackend) Do(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if c.Op < g.from {
		return g.Backend.Do(ctx, c)
	}
	<-ctx.Done()
	return fsm.Result{}, lockapi.ErrUnknown
}

// If the cluster stops responding after the first contact, run waits no longer than --wait and does
// not report that another client holds the lock.
func TestServiceStopsResponding(t *testing.T) {
	for _, test := range []struct {
		name string
		from fsm.Op // the first op that gets no response
		wait time.Duration
		code int
	}{
		{"a try, no session", fsm.OpOpen, 0, cli.ExitUnavailable},
		{"a try, no answer", fsm.OpAcquire, 0, cli.ExitUnavailable},
		{"a wait, no session", fsm.OpOpen, time.Minute, cli.ExitUnavailable},
		{"a wait, no answer", fsm.OpAcquire, time.Minute, cli.ExitUnavailable},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := mem.New()
				defer b.Close()
				client, err := lockapi.New(silentBackend{b, test.from}, lockapi.Options{})
				if err != nil {
					t.Fatal(err)
				}
				f := runFlags{wait: optionalDuration{test.wait, true}, request: lockRequest{names: []string{"a"}}}
				start := time.Now()
				_, err = f.acquire(t.Context(), silentBackend{b, test.from}, client, nil, io.Discard)
				if code := cli.ExitCode(cli.WithExitCode(err)); code != test.code ||
					strings.Contains(err.Error(), "held by another") {
					t.Errorf("exit %d, not %d: %v", code, test.code, err)
				}
				if took := time.Since(start); took > max(tryTimeout, test.wait)+time.Second {
					t.Errorf("it took %v of the %v", took, test.wait)
				}
				timed, cancel := context.WithTimeout(t.Context(), closeTimeoutLost)
				defer cancel()
				if err := client.Close(timed); err != nil && !errors.Is(err, lockapi.ErrUnknown) {
					t.Error(err)
				}
			})
		})
	}
}

// Contradictory flags are errors: --permits and --limit always mean a semaphore.
func TestLockRequestCheck(t *testing.T) {
	many := strings.Split(strings.Repeat("n", fsm.SpecsMax+1), "")
	for _, test := range []struct {
		request        lockRequest
		permits, limit bool // whether the flags are set
		says           string
	}{
		{lockRequest{names: []string{"a"}, shared: true}, true, true, "one or the other"},
		{lockRequest{names: []string{"a"}}, true, false, "needs --limit"},
		{lockRequest{names: []string{"a"}, limit: 2}, false, true, "needs --permits"},
		{lockRequest{names: []string{"a"}, limit: 2}, true, true, "at least 1"},
		{lockRequest{names: []string{"a"}, permits: 3, limit: 2}, true, true, "could never be held"},
		{lockRequest{names: many}, false, false, fsm.LimitSpecs.String()},
		{lockRequest{names: []string{"a", "b", "a"}}, false, false, "twice"},
		{lockRequest{names: []string{"a", ""}}, false, false, fsm.LimitName.String()},
	} {
		err := test.request.check(test.permits, test.limit)
		if err == nil || cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%+v: %v, not %q", test.request, err, test.says)
		}
	}
	if err := (&lockRequest{names: []string{"a", "b"}, permits: 2, limit: 2}).check(true, true); err != nil {
		t.Error(err)
	}
}

// Some supervisors start programs with an empty environment.
func TestCommandWithoutPATH(t *testing.T) {
	t.Setenv("PATH", "") // restores PATH after the test
	if err := os.Unsetenv("PATH"); err != nil {
		t.Fatal(err)
	}
	if path, err := lookPath("sleep"); err != nil || !filepath.IsAbs(path) {
		t.Error(path, err)
	}
	if path, err := lookPath("no such command"); err == nil {
		t.Error(path)
	}
}

// While it waits at a terminal, run prints who holds the lock.
func TestWaitReason(t *testing.T) {
	b := mem.New()
	defer b.Close()
	holder, err := lockapi.New(b, lockapi.Options{Label: "other"})
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close(t.Context())
	if _, err := holder.Mutex("b").Acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	f := runFlags{request: lockRequest{names: []string{"a", "b"}}}
	if got := f.waitReason(t.Context(), b); !strings.HasPrefix(got, `"b" is held by other since `) {
		t.Error(got)
	}
}

// If the system cannot execute a command that a shell could, the error says what to do.
func TestExecErrorHints(t *testing.T) {
	there := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(there, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		word, path string
		err        error
		code       int
		says       string
	}{
		{"echo hi", "", exec.ErrNotFound, cli.ExitNoCommand, "sh -c"},
		{"script", there, unix.ENOEXEC, cli.ExitNoExecute, "#!/bin/sh"},
		{"script", there, unix.ENOENT, cli.ExitNoCommand, "first line"},
	} {
		f := runFlags{args: []string{c.word}, path: c.path}
		if err := f.notExecuted(c.err); cli.ExitCode(err) != c.code || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %d %v", c.word, cli.ExitCode(err), err)
		}
	}
}

// A nested run removes the outer run's variables, because some programs use the first of two
// duplicates.
func TestNestedRunEnvironment(t *testing.T) {
	t.Setenv("LOCKD_NAME", "outer")
	t.Setenv("LOCKD_TOKEN", "1")
	t.Setenv("LOCKD_GRANTS", "[]")
	t.Setenv("LOCKD_WITHIN", "6:1:0")
	var own []string
	for _, v := range environment([]heldName{{Name: "inner", Token: 2, Mode: "exclusive"}}, "7:1:0") {
		if key, _, _ := strings.Cut(v, "="); key == "LOCKD_NAME" || key == "LOCKD_TOKEN" || key == "LOCKD_GRANTS" ||
			key == "LOCKD_WITHIN" {
			own = append(own, v)
		}
	}
	if got := strings.Join(own, " "); got !=
		`LOCKD_NAME=inner LOCKD_TOKEN=2 LOCKD_GRANTS=[{"name":"inner","token":"2","mode":"exclusive"}] LOCKD_WITHIN=7:1:0` {
		t.Errorf("the command sees %s", got)
	}
}
