package child

import (
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// startInGroup starts a program in the given process group, or in a new one if group is 0.
func startInGroup(t *testing.T, group int, env []string, args ...string) (pid int) {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.SysProcAttr = env, &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd.Process.Pid
}

// Orphans are reaped while the command runs. The command is not, so that its pid cannot be reused.
func TestReapOrphans(t *testing.T) {
	s, _, input := newTestSupervisor(t, newGrant(time.Hour), "read word")
	orphans := []int{startInGroup(t, 0, nil, "true"), startInGroup(t, 0, nil, "true")}
	for _, pid := range orphans {
		awaitState(t, strconv.Itoa(pid), 'Z')
	}
	s.process.reapOrphans()
	for _, pid := range orphans {
		if unix.Kill(pid, 0) == nil {
			t.Errorf("orphan %d was not reaped", pid)
		}
	}
	input.Close()
	awaitExit(t, s.process)
	s.process.reapOrphans()
	if unix.Kill(s.process.pid, 0) != nil {
		t.Error("the command was reaped")
	}
}

// The killer finds the members of the group and the processes with the mark, in its session only.
func TestKillerFindsGroupAndMark(t *testing.T) {
	mark := markOf(os.Getpid()) + t.Name()
	leader := startInGroup(t, 0, nil, "sleep", "60")
	member, marked := startInGroup(t, leader, nil, "sleep", "60"), startInGroup(t, 0, []string{mark}, "sleep", "60")
	eventually(t, "the environment is set up", func() bool { return hasMark(marked, mark) })
	session, _ := unix.Getsid(0)
	for _, c := range []struct {
		group, session int
		mark           string
		want           []int
	}{
		{leader, session, "", []int{leader, member}},
		{0, session, mark, []int{marked}},
		{leader, commandPID, mark, nil},
	} {
		got := commandProcesses(c.group, c.session, c.mark, map[processID]bool{}, nil)
		slices.Sort(got)
		if !slices.Equal(got, slices.Sorted(slices.Values(c.want))) {
			t.Errorf("%+v: found %v", c, got)
		}
	}
}

func TestLastPID(t *testing.T) {
	if pid := lastPID(); pid == math.MaxInt {
		t.Errorf("no pid in %q", contents(t, "/proc/loadavg"))
	}
}

// Signals that were ignored at startup, as under nohup, are ignored in the command too.
func TestCommandInheritsIgnoredSignals(t *testing.T) {
	runner := exec.Command("sh", "-c", `trap "" HUP INT TSTP; exec "$0"`, os.Args[0])
	runner.Env = append(os.Environ(), runnerVar+"=exec grep SigIgn /proc/self/status")
	out, err := runner.Output()
	set, _ := strconv.ParseUint(strings.TrimSpace(strings.TrimPrefix(string(out), "SigIgn:")), 16, 64)
	for sig, want := range map[unix.Signal]uint64{
		unix.SIGHUP: 1, unix.SIGINT: 1, unix.SIGQUIT: 1, unix.SIGTSTP: 1, unix.SIGTERM: 0,
	} {
		if err != nil || set>>(sig-1)&1 != want {
			t.Errorf("%v: got %q, %v; want ignored: %v", sig, out, err, want)
		}
	}
}

func TestNoWarningsByDefault(t *testing.T) {
	c := shell("true")
	c.Warn = func(text string) { t.Error(text) }
	_, err := Run(newGrant(time.Hour), c)
	require.NoError(t, err)
}
