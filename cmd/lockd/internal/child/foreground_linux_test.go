package child

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit/console"
)

// The command starts in the foreground only if no other process in the job might need the terminal.
func TestForegroundAtStart(t *testing.T) {
	c := console.New(t, "dash", "RUNNER="+os.Args[0])
	// Fields 5 and 8 are the process group and the terminal's foreground group.
	report := run(`set -- $(cat /proc/$$/stat); echo f""oreground=$(($5 == $8)).`)
	c.Type(report + "\n")
	c.Await("foreground=1.")
	c.Type(scriptOf(t, "dash", report, "exit $?") + "\n")
	c.Await("foreground=0.")
}

// If a command fails while it has the terminal, the user might have interrupted it, so its
// background processes are terminated instead of awaited.
func TestFailureAtTerminalEndsBackgroundProcesses(t *testing.T) {
	c := console.New(t, "dash", "RUNNER="+os.Args[0])
	for code, step := range []string{"sleep 0.5", "sleep 600"} {
		finished := filepath.Join(t.TempDir(), "finished")
		c.Type(run(fmt.Sprintf("(%s && touch %s) & exit %d", step, finished, code)) + "\n")
		c.Code(code)
		if _, err := os.Stat(finished); (err == nil) != (code == 0) {
			t.Errorf("exit code %d: the step's result: %v", code, err)
		}
	}
}

// Ctrl-Z stops the script around the runner too, even if only the command received the signal.
func TestCtrlZStopsScript(t *testing.T) {
	c := console.New(t, "dash", "RUNNER="+os.Args[0])
	c.Type(scriptOf(t, "dash", run(`read x; echo u""p; exec sleep 60`), "exit $?") + "\nword\n")
	c.Await("up")
	c.Type(console.CtrlZ)
	c.Await("Stopped")
}

// If the command reads from the terminal in the background, the script around the runner stops too.
func TestBackgroundScriptStops(t *testing.T) {
	c := console.New(t, "dash", "RUNNER="+os.Args[0])
	c.Type(scriptOf(t, "dash", run("read x"), "exit $?") + " & echo p\"\"id=$!.\n")
	c.Await("pid=")
	eventually(t, "the pid is complete", func() bool { return strings.Contains(c.Screen(), ".") })
	script, _, _ := strings.Cut(c.Screen(), ".")
	awaitState(t, script, 'T')
}

// The command is a shell that dies while one of its jobs has the terminal. The script around the
// runner still gets the terminal back.
func TestTerminalIsReclaimedFromDeadJob(t *testing.T) {
	c := console.New(t, "dash", "RUNNER="+os.Args[0])
	command := run(`read x; set -m; sh -c "kill -KILL \$PPID"; exit 0`)
	c.Type(scriptOf(t, "dash", command, `read y; echo "got $y"`) + "\none\ntwo\n")
	c.Await("got two")
}
