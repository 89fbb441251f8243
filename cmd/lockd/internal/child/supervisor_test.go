package child

import (
	"bufio"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// newTestSupervisor starts a command for a supervisor that the test drives. The command's
// output can be read, and its input ends when the file is closed.
func newTestSupervisor(t *testing.T, g *grant, script string) (*supervisor, *bufio.Scanner, *os.File) {
	t.Helper()
	input, end, err := os.Pipe()
	require.NoError(t, err)
	c := shell(script)
	c.Files[0] = input
	out := outputOf(t, &c)
	none := &terminal{fd: -1}
	p, err := start(c, none, ownChildren())
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = unix.Kill(-p.pid, unix.SIGKILL)
		<-p.ended
		p.reap()
		input.Close()
		end.Close()
	})
	return &supervisor{
		grant: g, leaseGrace: time.Minute, process: p, terminal: none, grace: time.Minute,
	}, out, end
}

func awaitExit(t *testing.T, p *process) {
	t.Helper()
	select {
	case <-p.ended:
	case <-time.After(testTimeout):
		t.Fatal("the command goes on")
	}
}

// If the grant is lost by the time the command's exit is noticed, the loss might have come first,
// so background processes are killed.
func TestLossKillsBackgroundProcesses(t *testing.T) {
	for name, lose := range map[string]func(*grant){
		"lost": func(g *grant) { g.cancel() },
		"past": func(g *grant) { g.renew(-time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			g := newGrant(time.Hour)
			s, out, input := newTestSupervisor(t, g, `trap '' TERM; sleep 60 >&- 2>&- <&- & echo $!; read word`)
			grandchild := readLine(t, out)
			input.Close()
			awaitExit(t, s.process)
			lose(g)
			if result := s.result(); !result.Lost {
				t.Errorf("got %+v; want a lost lock", result)
			}
			awaitDeath(t, grandchild)
		})
	}
}

// A command that got SIGTERM is killed at the planned time, even if the grant is renewed
// after all.
func TestRenewalAfterSIGTERMIsIgnored(t *testing.T) {
	g := newGrant(time.Hour)
	s, out, _ := newTestSupervisor(t, g, `trap '' TERM; echo up; while :; do sleep 0.01; done`)
	readLine(t, out)
	g.renew(30 * time.Second) // within the one-minute grace period
	s.checkGrant()
	if !s.terminating || !s.killAt.Equal(g.ValidUntil()) {
		t.Fatalf("told to end: %t, by %v, not %v", s.terminating, s.killAt, g.ValidUntil())
	}
	g.renew(time.Hour)
	s.killAt = time.Now() // as if that time had come
	s.checkGrant()
	awaitExit(t, s.process)
}

// A loss kills the command immediately, whether or not it already got SIGTERM.
func TestLossKillsImmediately(t *testing.T) {
	for _, told := range []bool{false, true} {
		g := newGrant(time.Hour)
		s, out, _ := newTestSupervisor(t, g, `trap '' TERM; echo up; while :; do sleep 0.01; done`)
		readLine(t, out)
		if told {
			g.renew(30 * time.Second) // within the one-minute grace period
			s.checkGrant()
		}
		g.cancel()
		done := make(chan Result, 1)
		go func() { done <- s.supervise() }()
		if result := awaitEnd(t, done); result != (Result{Code: 137, Signaled: true, Forced: told, Lost: true}) {
			t.Errorf("told %v: %+v", told, result)
		}
	}
}

// If the grant's deadline moves earlier after SIGTERM, so does SIGKILL.
func TestKillFollowsEarlierEnd(t *testing.T) {
	g := newGrant(time.Hour)
	s, out, _ := newTestSupervisor(t, g, `trap '' TERM; echo up; while :; do sleep 0.01; done`)
	readLine(t, out)
	g.renew(30 * time.Second)
	s.checkGrant()
	g.renew(-time.Millisecond)
	s.checkGrant()
	awaitExit(t, s.process)
}

// killDenied makes kill(2) fail as it does for another user's process.
func killDenied(int, unix.Signal) error { return unix.EPERM }

// If killing the command is not permitted, the user is warned immediately, and Run does not wait
// for the command when the lock is lost.
func TestRefusedKill(t *testing.T) {
	g := newGrant(time.Hour)
	s, out, _ := newTestSupervisor(t, g, `echo up; while :; do sleep 0.01; done`)
	readLine(t, out)
	var told []string
	s.warn = func(text string) { told = append(told, text) }
	s.process.send = killDenied
	signals := make(chan os.Signal)
	s.signals = signals
	done := make(chan Result, 1)
	go func() { done <- s.supervise() }()
	signals <- unix.SIGTERM
	signals <- unix.SIGHUP // once it is received, the first was handled
	g.cancel()
	if result := awaitEnd(t, done); result != (Result{Lost: true, StillRunning: true}) {
		t.Errorf("got %+v; want a lost lock, and a command that still runs", result)
	}
	if len(told) != 1 || !strings.Contains(told[0], "SIGTERM") {
		t.Errorf("told %q", told)
	}
	s.process.send = unix.Kill
}

// neverForks stops immediately. A shell that waits in vfork for a stopped child never does, so
// stopAll would wait for stoppingTimeout.
const neverForks = `echo up; exec sleep 600`

// A command that cannot be stopped is reported as such.
func TestRefusedStop(t *testing.T) {
	s, out, _ := newTestSupervisor(t, newGrant(time.Hour), neverForks)
	readLine(t, out)
	s.process.send = killDenied
	if s.process.stopAll() {
		t.Error("it counts as stopped")
	}
	s.process.send = unix.Kill
	if !s.process.stopAll() {
		t.Error("it is not stopped")
	}
}

// The grant is checked before the command resumes. If it has expired, the command is killed.
func TestGrantIsCheckedBeforeResume(t *testing.T) {
	g := newGrant(time.Hour)
	s, out, _ := newTestSupervisor(t, g, neverForks)
	readLine(t, out)
	if !s.process.stopAll() {
		t.Fatal("not stopped")
	}
	g.renew(-time.Millisecond)
	var sent []unix.Signal
	s.process.send = func(pid int, sig unix.Signal) error {
		sent = append(sent, sig)
		return unix.Kill(pid, sig)
	}
	s.resume()
	awaitExit(t, s.process)
	for _, sig := range sent {
		if sig != unix.SIGKILL && sig != unix.SIGSTOP {
			t.Errorf("sent %v", sent)
			break
		}
	}
}

// TestRunnerKillsPastValidity: the runner itself kills the command, and does not leave that to the
// killer, which acts later.
//
//fault:command-outlives-lease
func TestRunnerKillsPastValidity(t *testing.T) {
	grant := newGrant(time.Hour)
	s, _, _ := newTestSupervisor(t, grant, "sleep 60")
	grant.renew(-time.Millisecond)
	s.checkGrant()
	if !s.killed() {
		t.Fatal("the command may go on")
	}
	awaitExit(t, s.process)
}

// A service manager signals both the runner and the command, which exits with 0 before the runner
// reads its own signal. The command's descendants are still terminated before the lock is released.
func TestSignalAtTheEnd(t *testing.T) {
	s, out, _ := newTestSupervisor(t, newGrant(time.Hour), `sleep 60 >&- 2>&- <&- & echo $!`)
	left := readLine(t, out)
	<-s.process.ended
	signals := make(chan os.Signal, 1)
	signals <- unix.SIGTERM
	s.signals = signals
	if result := s.result(); result != (Result{Stopped: true}) {
		t.Errorf("got %+v; want a stop on request", result)
	}
	awaitDeath(t, left)
}
