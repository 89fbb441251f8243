//go:build root

package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
)

// roundsEnv names the variable that sets how many times tests try to produce two holders.
const (
	roundsEnv = "SYSTEMTEST_ROUNDS"
	// roundsAtOnce is the number of concurrent rounds. A round mostly waits for a TTL.
	roundsAtOnce = 8
)

// shortTTL is the TTL for holders that are meant to lose their lock.
const shortTTL = "5s"

// An overlapRound has two successive holders, which both keep appending their tokens to one file.
// If they ever overlap, an older token follows a newer one.
type overlapRound struct {
	*testing.T
	c   *cluster
	n   int
	dir string
}

// roundsAsked returns the number of rounds from roundsEnv, or usual if it is unset.
func roundsAsked(t *testing.T, usual int) int {
	t.Helper()
	if asked := os.Getenv(roundsEnv); asked != "" {
		return int(number(t, asked))
	}
	return usual
}

// usualRounds returns the number of rounds for a test in which odd and even rounds differ most.
func usualRounds(t *testing.T) int { return roundsAsked(t, kit.Size(4, 2)) }

// runRounds runs test repeatedly, several rounds at a time.
func runRounds(t *testing.T, rounds int, test func(r *overlapRound)) {
	c := startCluster(t)
	free := make(chan struct{}, roundsAtOnce)
	t.Run("round", func(t *testing.T) {
		for n := range rounds {
			t.Run(strconv.Itoa(n), func(t *testing.T) {
				t.Parallel()
				free <- struct{}{}
				defer func() { <-free }()
				r := &overlapRound{T: t, c: c, n: n, dir: sharedDir(t)}
				test(r)
				r.check()
			})
		}
	})
}

// sharedDir returns a world-writable directory.
func sharedDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "beside")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o777))
	return dir
}

func (r *overlapRound) name() string {
	return fmt.Sprintf("%s/%d", strings.Split(r.Name(), "/")[0], r.n)
}
func (r *overlapRound) log() string { return filepath.Join(r.dir, "log") }
func (r *overlapRound) pid() string { return filepath.Join(r.dir, "pid") }

// write returns a shell loop that writes its token as fast as it can. Under -short it pauses,
// because each loop would take a whole CPU from the other tests.
func (r *overlapRound) write() string {
	return "while :; do echo $LOCKD_TOKEN >>" + r.log() + kit.Size("", "; sleep 0.01") + "; done"
}

// startNext starts the next holder, which writes for a moment and ends.
func (r *overlapRound) startNext() *process {
	return r.c.run("--ttl", "10s", r.name(), "--", "sh", "-c",
		"i=0; while [ $i -lt 200 ]; do i=$((i+1)); echo $LOCKD_TOKEN >>"+r.log()+"; done")
}

func (r *overlapRound) await(what string, met func() bool) {
	r.Helper()
	poll(r.T, fmt.Sprintf("%s: %s", r.name(), what), met)
}

// writes reports whether the first holder has written.
func (r *overlapRound) writes() bool {
	info, err := os.Stat(r.log())
	return err == nil && info.Size() > 0
}

// tokens returns the tokens that were written, in order.
func (r *overlapRound) tokens() []uint64 {
	var all []uint64
	for _, field := range strings.Fields(readFile(r.T, r.log())) {
		all = append(all, number(r.T, field))
	}
	return all
}

// check verifies that both holders wrote, and that the first never wrote after the second.
func (r *overlapRound) check() {
	var holders []uint64
	for i, token := range r.tokens() {
		switch last := len(holders) - 1; {
		case last < 0 || token > holders[last]:
			holders = append(holders, token)
		case token < holders[last]:
			r.Errorf("two holders: write %d is of %d, after %d", i, token, holders[last])
			return
		}
	}
	if len(holders) != 2 {
		r.Errorf("%v have written", holders)
	}
}

// A signal ends a command whose children ignore it. The lock is released only after all of them
// have exited.
func TestSignalExclusion(t *testing.T) {
	t.Parallel()
	signals := []syscall.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT, unix.SIGABRT, unix.SIGUSR1,
		unix.SIGUSR2, unix.SIGALRM}
	runRounds(t, usualRounds(t), func(r *overlapRound) {
		scripts := []string{
			r.write() + " & " + r.write(),
			"trap '' HUP; " + r.write() + " & trap 'exit 0' HUP INT; " + r.write(),
			"timeout 600 sh -c '" + r.write() + "' & " + r.write(),
			"(" + r.write() + ") & kill -STOP $$; " + r.write(),
		}
		sig := signals[r.n%len(signals)]
		holder := r.c.run("--ttl", "10s", r.name(), "--", "sh", "-c", "ulimit -c 0; "+scripts[r.n/2%len(scripts)])
		r.await("it writes", r.writes)
		next := r.startNext()
		r.await("the next one waits", func() bool { return len(r.c.show(r.name()).Waiters) == 1 })
		holder.Signal(sig)
		holder.Signal(unix.SIGCONT) // in case the command is stopped
		next.assertExit(r.T, 0)
		if code := holder.wait(r.T); code != 128+int(sig) && code != 0 {
			r.Errorf("%v: the holder exits %d:\n%s", sig, code, holder.Stderr.String())
		}
	})
}

// The runner is killed or stopped and cannot terminate its command. Its killer ends everything that
// the command started before the next holder writes.
func TestRunnerExclusion(t *testing.T) {
	t.Parallel()
	runRounds(t, usualRounds(t), func(r *overlapRound) {
		script := []string{r.write() + " & " + r.write(), "timeout 600 sh -c '" + r.write() + "' & " + r.write()}[r.n/2%2]
		holder := r.c.run("--ttl", shortTTL, r.name(), "--", "sh", "-c", script)
		r.await("it writes", r.writes)
		next := r.startNext()
		r.await("the next one waits", func() bool { return len(r.c.show(r.name()).Waiters) == 1 })
		stopped := r.n%2 == 0
		if stopped {
			holder.stop(r.T)
		} else {
			holder.Signal(unix.SIGKILL)
		}
		next.assertExit(r.T, 0)
		if stopped {
			holder.Signal(unix.SIGCONT)
			holder.assertExit(r.T, 74)
		}
	})
}

// unprivileged is the ID of an ordinary user.
const unprivileged = 65534

// setUID returns a set-uid program with which any user can run a shell as root.
func setUID(t *testing.T, dir string) string {
	t.Helper()
	setpriv, err := exec.LookPath("setpriv")
	require.NoError(t, err)
	path := filepath.Join(dir, "like-sudo")
	// If this process wrote it, a parallel test's fork could make its execution fail with ETXTBSY.
	kit.Run(t, "install", "-m", "4755", setpriv, path)
	return path
}

// runAs starts lockd run with a set-uid command that writes.
func (r *overlapRound) runAs(uid uint32, ttl string) *process {
	cmd := exec.Command(binary, "run", "--endpoints", r.c.endpoints(), "--ttl", ttl, r.name(), "--",
		setUID(r.T, r.dir), "--reuid", "0", "sh", "-c", "echo $$ >"+r.pid()+"; "+r.write())
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	return start(r.T, cmd)
}

// command returns the pid of the command that runAs has started.
func (r *overlapRound) command() int {
	r.await("it writes", r.writes)
	return int(number(r.T, readFile(r.T, r.pid())))
}

// Signals cannot reach another user's command. The runner reports that, and keeps the lock while
// the command runs. If lockd run runs as root, the command dies with it.
func TestSetUIDExclusion(t *testing.T) {
	t.Parallel()
	runRounds(t, usualRounds(t), func(r *overlapRound) {
		if r.n%2 == 0 {
			holder := r.runAs(0, shortTTL)
			command := r.command()
			next := r.startNext()
			holder.Signal(unix.SIGKILL)
			next.assertExit(r.T, 0)
			r.await("the command is gone", func() bool { return unix.Kill(command, 0) != nil }) // reaping can lag
			return
		}
		holder := r.runAs(unprivileged, shortTTL)
		command := r.command()
		defer unix.Kill(-command, unix.SIGKILL)
		next := r.startNext()
		holder.Signal([]syscall.Signal{unix.SIGTERM, unix.SIGINT, unix.SIGQUIT}[r.n/2%3])
		r.await("it reports that", func() bool {
			return strings.Contains(holder.Stderr.String(), "cannot be delivered to the command")
		})
		r.await("a TTL passes", elapsed(shortTTL))
		if s := r.c.show(r.name()); len(s.Holders) != 1 || len(s.Waiters) != 1 || !holder.Running() {
			r.Errorf("the command runs, %+v", s)
		}
		_ = unix.Kill(-command, unix.SIGKILL) // as root
		next.assertExit(r.T, 0)
		holder.assertExit(r.T, 128+int(unix.SIGKILL))
		if text := holder.Stderr.String(); !strings.Contains(text, "warning: ") || !strings.Contains(text, "is set-uid") {
			r.Errorf("it was not warned:\n%s", text)
		}
	})
}
