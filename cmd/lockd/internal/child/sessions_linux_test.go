package child

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A daemon, which has left both its session and its parent, no longer belongs to the command.
func TestDaemonSurvives(t *testing.T) {
	runner, out := startRunner(t, `echo $(setsid sleep 60 >&- 2>&- & echo $!); exec sleep 60`)
	daemon := readLine(t, out)
	for { // setsid might have forked, or not have run yet
		of, err := unix.Getsid(pidOf(t, daemon))
		require.NoError(t, err)
		if of == pidOf(t, daemon) {
			break
		}
		time.Sleep(time.Millisecond)
	}
	_ = runner.Process.Signal(unix.SIGTERM)
	awaitRunner(t, runner)
	assert.NoError(t, unix.Kill(pidOf(t, daemon), unix.SIGKILL), "the daemon")
}

// su -c and runuser -c (util-linux 2.38) run their command in a new session, and wait for it.
const inOtherSession = `setsid sh -c 'sleep 600 >&- 2>&- & echo $!; wait' 2>&-; true`

func TestOtherSessionEndsWithItsParent(t *testing.T) {
	for name, end := range map[string]func(*grant, chan<- os.Signal){
		"stop":     func(_ *grant, signals chan<- os.Signal) { signals <- unix.SIGTERM },
		"expiring": func(g *grant, _ chan<- os.Signal) { g.renew(time.Second) },
		"revoked":  func(g *grant, _ chan<- os.Signal) { g.cancel() },
	} {
		g, c, signals := newGrant(time.Hour), shell(inOtherSession), make(chan os.Signal)
		c.Signals = signals
		out := outputOf(t, &c)
		done := startRun(t, g, c)
		work := readLine(t, out)
		end(g, signals)
		awaitEnd(t, done)
		assert.False(t, alive(t, work), name)
	}
}

func TestKillerFindsOtherSession(t *testing.T) {
	runner, out := startRunner(t, "("+inOtherSession+"); true")
	work := readLine(t, out)
	require.NoError(t, runner.Process.Kill())
	awaitDeath(t, work)
}

// A CI runner sends SIGTERM and then SIGKILL. By then the work has no parent, and su has cleared
// its environment.
//
//fault:killer-misses-other-session
func TestKillerFindsOtherSessionDuringGrace(t *testing.T) {
	runner, out := startRunner(t, `env -i setsid sh -c '
		trap "echo told" TERM; echo $$; for i in $(seq 600); do sleep 0.1; done' 2>&-; true`)
	work := readLine(t, out)
	require.NoError(t, runner.Process.Signal(unix.SIGTERM))
	out.Scan() // on a busy host, the grace can end first
	_ = runner.Process.Kill()
	awaitDeath(t, work)
}

// A daemon stays one if another subreaper adopts it. The command of su is none.
func TestDaemonOfAnotherReaper(t *testing.T) {
	for parent, want := range map[string]int{"tini": 1, "lockd": 1, "su": 2, "lockdown.sh": 2} {
		simulate(t, time.Hour, parent+", child job setsid", func(t *testing.T, _ *host, s *supervisor) {
			assert.Len(t, s.process.descendants(), want)
		})
	}
}

// su stops itself if it sees that its child is stopped, and nothing would resume it again.
func TestChildrenResumeBeforeParents(t *testing.T) {
	simulate(t, time.Hour, "su, child job setsid, child", func(t *testing.T, h *host, s *supervisor) {
		s.process.stopAll()
		s.process.continueAll()
		assert.Equal(t, "0 STOP@0s, 1 STOP@0s, 2 STOP@0s, 2 CONT@1ms, 1 CONT@1ms, 0 CONT@1ms",
			strings.Join(h.received, ", "))
	})
}

// The killer can learn of a process weeks before it acts, when the pid might be a stranger's.
func TestKillerSparesAReusedPID(t *testing.T) {
	pid := startInGroup(t, 0, nil, "sleep", "60")
	r := processTable()[pid]
	assert.Equal(t, []int{pid}, commandProcesses(0, r.session, "", map[processID]bool{r.id(): true}, nil))
	require.Positive(t, r.started)
	r.started--
	assert.Empty(t, commandProcesses(0, r.session, "", map[processID]bool{r.id(): true}, nil))
}
