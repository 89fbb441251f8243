package run

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// serviceKey is the context key of the backend that fake:// opens.
type serviceKey struct{}

func TestMain(m *testing.M) {
	backend.Register("fake", func(ctx context.Context, _ *url.URL) (backend.Backend, error) {
		return ctx.Value(serviceKey{}).(backend.Backend), nil
	})
	// Otherwise a schedule could need --tz.
	_, _ = os.Unsetenv("TZ"), os.Unsetenv("CRON_TZ")
	m.Run()
}

// execute runs "lockd run LINE", followed by "-- sh -c SCRIPT" if there is a script. The output
// includes the script's.
func execute(t *testing.T, b backend.Backend, line, script string) (output string, err error) {
	t.Helper()
	out, err := os.OpenFile(filepath.Join(t.TempDir(), "out"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(t, err)
	defer out.Close()
	args := strings.Fields("--backend fake:// " + line)
	if script != "" {
		args = append(args, "--", "sh", "-c", "exec >>"+out.Name()+"; "+script)
	}
	command := Command()
	command.SilenceErrors, command.SilenceUsage = true, true
	command.SetArgs(args)
	command.SetOut(out)
	command.SetErr(out)
	err = command.ExecuteContext(context.WithValue(t.Context(), serviceKey{}, b))
	text, _ := os.ReadFile(out.Name())
	return string(text), err
}

func TestCommandLines(t *testing.T) {
	const grants, usage, held = `printf %s "$LOCKD_GRANTS"`, cli.ExitUsage, cli.ExitNotAcquired
	longest := time.Duration(api.MaxHoldMax)
	for _, c := range []struct {
		line, script string
		code         int
		says         string
	}{
		{"a", "exit 7", 7, `^exit code 7$`},
		{"a", grants, 0, `^\[{"name":"a","token":"\d+","mode":"exclusive"}]$`},
		{"--shared a b", grants, 0, `^\[{"name":"a",[^{]*"shared"},{"name":"b",[^{]*"shared"}]$`},
		{"--permits 2 --limit 3 a", grants, 0, `"mode":"permits","permits":2}]$`},
		{"--need 1 held a", `printf "$LOCKD_NAME"; ` + grants, 0, `^a\[{"name":"a"[^{]*$`},
		{"--max-waiters 1 held", "echo ran", held, `^"held": not acquired: the queue is full \(--max-waiters 1\)$`},
		{"--max-waiters 1 --quiet held", "echo ran", held, `^exit code 75$`},
		{"--permits 1 --limit 2 held", "echo ran", usage, `"held" is currently a lock`},
		{"a", "kill -TERM $PPID; exec sleep 60", 143, `^exit code 143$`},
		{"a -- no-such-command", "", cli.ExitNoCommand, `not found in \$PATH$`},
		{"a", "#" + strings.Repeat("x", 4<<20), cli.ExitNoExecute, `bytes long`},

		{"--dry-run a b c", "echo ran", 0, `^"a", "b", "c": free\n$`},
		{"--dry-run --need 4 a b c d", "", 0, `^"a", "b", "c", and 1 more: free\n$`},
		{"--dry-run --need 1 held a", "", 0, `enough of them are free \(--need 1\)\n$`},
		{"--dry-run a held", "", held, `^"held": held by other since .*\nposition in the queue: 2\n`},
		{"--dry-run queued", "", held, `^"queued": another client is ahead in the queue: other, waiting since .*\n`},
		{"--dry-run --permits 1 --limit 2 held", "", usage, `"held" is currently a lock`},

		{"a true", "", usage, `^put -- before`},
		{"-- true", "", usage, `^missing NAME`},
		{"--dry-run -- true", "", usage, `^missing NAME`},
		{"a --", "", usage, `^missing COMMAND`},
		{"--dry-run --wait -1ns a", "", usage, `must not be negative`},
		{"--wait 0 --on-deadlock refuse", "", usage, `^put -- before`},
		{"--dry-run --on-deadlock ignore a", "", usage, `must be refuse or wait`},
		{"--dry-run --ttl 8s --grace 1m a", "", 0, `free`},
		{"-n a", "true", usage, `use --wait 0`},
		{"-w10 a", "true", usage, `--wait 30s`},
		{"--timeout=10 a", "true", usage, `--wait 30s`},
		{"a -c true", "", usage, `-- sh -c`},
		{"--dry-run --min-hold -1ns a", "", usage, `^--min-hold -1ns: must be`},
		{"--dry-run --min-hold " + longest.String() + " a", "", 0, `free`},
		{"--dry-run --min-hold " + (longest + 1).String() + " a", "", usage, `^--min-hold .*: must be`},
	} {
		t.Run(c.line, func(t *testing.T) {
			output, err := execute(t, newFakeService(t, fault{}), "--ttl 1h "+c.line, c.script)
			wantExit(t, err, output, c.code, c.says)
		})
	}
}

// The flags reach the service, and the lock is released even if the command fails.
func TestCommandsSent(t *testing.T) {
	sent := make(chan api.Command, 100)
	b := newFakeService(t, fault{before: func(c api.Command) error { sent <- c; return nil }})
	output, err := execute(t, b, "--ttl 1h --min-hold 5m a", "exit 1")
	wantExit(t, err, output, 1, `^exit code 1$`)
	byOp := map[api.Op]api.Command{}
	for len(sent) > 0 {
		c := <-sent
		byOp[c.Op] = c
	}
	open, acquire := byOp[api.OpOpen], byOp[api.OpAcquire]
	if open.TTL != api.Duration(time.Hour) || open.Label != session.LabelFor("sh") {
		t.Errorf("session with TTL %v and label %q", open.TTL, open.Label)
	}
	if acquire.MinHold != api.Duration(5*time.Minute) {
		t.Errorf("acquire with MinHold %v", acquire.MinHold)
	}
	if _, closed := byOp[api.OpClose]; !closed {
		t.Error("the session was not closed")
	}
}

// A nested run asks the service to detect deadlocks, except with --on-deadlock wait.
func TestOnDeadlock(t *testing.T) {
	for choice, detect := range map[string]bool{"refuse": true, "wait": false} {
		b := newFakeService(t, fault{})
		outer, err := newClient(t, b.Backend).Mutex("outer").Acquire(t.Context())
		require.NoError(t, err)
		t.Setenv(session.WithinVariable, outer.Chain())
		b.before = func(c api.Command) error {
			if c.Op == api.OpAcquire && c.Detect != detect {
				t.Errorf("--on-deadlock %s: Detect is %t", choice, c.Detect)
			}
			return nil
		}
		output, err := execute(t, b, "--ttl 1h --on-deadlock "+choice+" a", `echo "$LOCKD_WITHIN"`)
		wantExit(t, err, output, 0, "^"+outer.Chain()+` \S+\n$`)
	}
}

// Names that are already on the command line are not offered again, and none are after --.
func TestCompletion(t *testing.T) {
	defer func(args []string) { os.Args = args }(os.Args)
	for line, want := range map[string]string{"h": "held", "queued h": "held", "held h": "", "a -- h": ""} {
		synctest.Test(t, func(t *testing.T) {
			os.Args = strings.Fields(line)
			command := Command()
			command.SetContext(context.WithValue(t.Context(), serviceKey{}, newFakeService(t, fault{})))
			require.NoError(t, command.ParseFlags([]string{"--backend", "fake://"}))
			if got, _ := command.ValidArgsFunction(command, os.Args[:len(os.Args)-1], "h"); strings.Join(got, " ") != want {
				t.Errorf("%s: %q, want %q", line, got, want)
			}
		})
	}
}

// A signal interrupts a release that keeps failing. That and the service's caveat cause warnings,
// but do not change the exit code.
func TestWarnings(t *testing.T) {
	interrupt := sync.OnceFunc(func() { _ = unix.Kill(os.Getpid(), unix.SIGTERM) })
	b := newFakeService(t, fault{caveat: "unsafe", before: func(c api.Command) error {
		if c.Op == api.OpClose {
			interrupt()
			return lockapi.ErrUnavailable
		}
		return nil
	}})
	output, err := execute(t, b, "--ttl 1h a", "echo ran")
	wantExit(t, err, output, 0, `^lockd: warning: unsafe\nran\nlockd: "a": cannot release: .*\n$`)
}

// If the session ends while the command runs, the command is killed.
func TestLockLost(t *testing.T) {
	acquires := make(chan api.Command, 100)
	b := newFakeService(t, fault{before: func(c api.Command) error {
		if c.Op == api.OpAcquire {
			acquires <- c
		}
		return nil
	}})
	started := filepath.Join(t.TempDir(), "started")
	go func() {
		for _, err := os.Stat(started); err != nil && t.Context().Err() == nil; _, err = os.Stat(started) {
			time.Sleep(time.Millisecond)
		}
		c := <-acquires
		_, _ = b.Do(t.Context(), api.Command{Op: api.OpClose, Session: c.Session, Seq: c.Seq + 1})
	}()
	output, err := execute(t, b, "--ttl 1h a", "touch "+started+"; exec sleep 60")
	wantExit(t, err, output, cli.ExitLost, `^"a": lock lost \(session.*\); sh was ended$`)
}
