//go:build linux

package child

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/console"
)

// eachShell runs a test in each shell that has job control. In that shell, $RUNNER runs the script
// in the variable assigned before it.
func eachShell(t *testing.T, test func(t *testing.T, shell string, c *console.Console)) {
	t.Parallel() // each runner is a separate process
	var running sync.WaitGroup
	for _, shell := range []string{"bash", "dash"} {
		running.Go(func() {
			t.Run(shell, func(t *testing.T) { test(t, shell, console.New(t, shell, "RUNNER="+os.Args[0])) })
		})
	}
	running.Wait()
}

// run returns the command line that runs a script, which must not contain single quotes.
func run(script string) string { return runnerVar + "='" + script + "' $RUNNER" }

// TestTerminal: the command reads what is typed and gets Ctrl-C, the runner passes its exit
// code on, and the shell gets the terminal back.
func TestTerminal(t *testing.T) {
	eachShell(t, func(t *testing.T, _ string, c *console.Console) {
		c.Type(run(`read x; echo r""ead $x; trap "echo t""old; exit 7" INT; echo u""p; while :; do sleep 0.01; done`) + "\n")
		c.Type("words\n")
		c.Await("read words")
		c.Await("up")
		c.Type(console.CtrlC)
		c.Await("told")
		c.Code(7)
	})
}

// TestStopAndContinue: after Ctrl-Z the shell shows its prompt, and fg continues.
func TestStopAndContinue(t *testing.T) {
	eachShell(t, func(t *testing.T, _ string, c *console.Console) {
		c.Type(run(`echo u""p; while read x; do echo r""ead $x; done`) + "\n")
		c.Await("up")
		c.Type(console.CtrlZ)
		c.Await("Stopped")
		c.Type("echo shell i\"\"s here\n")
		c.Await("shell is here")
		c.Type("fg\n")
		c.Type("words\n")
		c.Await("read words")
		c.Type(console.CtrlD)
		c.Code(0)
	})
}

// A background job stops when it reads from the terminal, and resumes in the foreground.
func TestBackground(t *testing.T) {
	eachShell(t, func(t *testing.T, _ string, c *console.Console) {
		c.Type(run(`echo u""p; read x; echo r""ead $x`) + " &\n")
		c.Await("up")
		jobs := filepath.Join(t.TempDir(), "jobs") // dash lists no jobs in a pipeline
		c.Type(fmt.Sprintf("until jobs >%[1]s; grep -q Stopped %[1]s; do sleep 0.05; done; echo s\"\"een\n", jobs))
		c.Await("seen")
		c.Type("fg\n")
		c.Type("words\n")
		c.Await("read words")
		c.Code(0)
	})
}

// scriptOf writes lines into a script, and returns the command line that runs it.
func scriptOf(t *testing.T, shell string, lines ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "script")
	require.NoError(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return shell + " " + file
}

// A jobShape is a kind of shell job that contains a runner.
type jobShape struct {
	name string
	line func(t *testing.T, shell, runner string) string
}

var jobShapes = []jobShape{
	{"alone", func(_ *testing.T, _, runner string) string { return runner }},
	{"no input", func(_ *testing.T, _, runner string) string { return runner + " </dev/null" }},
	{"behind a pipe", func(_ *testing.T, _, runner string) string { return "echo x | " + runner }},
	{"before a pipe", func(_ *testing.T, _, runner string) string { return runner + " | cat" }},
	{"in a script", func(t *testing.T, shell, runner string) string { return scriptOf(t, shell, runner, "exit $?") }},
}

func eachShape(
	t *testing.T, test func(t *testing.T, shell string, c *console.Console, line func(runner string) string),
) {
	t.Parallel()
	for _, shape := range jobShapes {
		t.Run(shape.name, func(t *testing.T) {
			eachShell(t, func(t *testing.T, shell string, c *console.Console) {
				test(t, shell, c, func(runner string) string { return shape.line(t, shell, runner) + "\n" })
			})
		})
	}
}

// A command can prompt on the terminal, however its input and output are redirected.
func TestPrompt(t *testing.T) {
	eachShape(t, func(t *testing.T, _ string, c *console.Console, line func(string) string) {
		c.Type(line(run(`stty -echo </dev/tty; echo w""ord: >/dev/tty; read y </dev/tty; stty echo </dev/tty; echo g""ot $y`)))
		c.Await("word:")
		c.Type("secret\n")
		c.Await("got secret")
		c.Code(0)
	})
}

// Another program in the runner's job, such as a pager, can read keys while the command runs.
// Ctrl-C, which the pager ignores, terminates the command.
func TestPager(t *testing.T) {
	eachShell(t, func(t *testing.T, _ string, c *console.Console) {
		c.Type(run(`echo one; echo two; read never`) +
			` </dev/zero | sh -c 'trap "" INT; read a; stty -echo </dev/tty; echo f""irst $a; read key </dev/tty; stty echo </dev/tty; read b; echo n""ext $b, key $key'` + "\n")
		c.Await("first one")
		c.Type("k\n")
		c.Await("next two, key k")
		c.Type(console.CtrlC)
		c.Code(0) // the pager's
	})
}

// TestTerminalAlternates: the command uses the terminal, then the pager, then the command.
func TestTerminalAlternates(t *testing.T) {
	c := console.New(t, "bash", "RUNNER="+os.Args[0], "SEEN="+filepath.Join(t.TempDir(), "seen"))
	c.Type(run(`echo w""ord: >/dev/tty; read y </dev/tty; echo $y; until test -e $SEEN; do sleep 0.01; done; echo w""ord: >/dev/tty; read y </dev/tty; echo $y`) +
		` | sh -c 'read a; echo k""ey for $a:; read key </dev/tty; echo t""hen $key; touch $SEEN; read a; echo l""ast $a'` +
		"\n")
	c.Await("word:")
	c.Type("secret\n")
	c.Await("key for secret:")
	c.Type("k\n")
	c.Await("then k")
	c.Await("word:")
	c.Type("another\n")
	c.Await("last another")
	c.Code(0)
}

// While the runner is stopped, none of the command's processes run. If the grant expires meanwhile,
// none of them resume.
func TestStoppedCommandWritesNothing(t *testing.T) {
	kit.Large(t)
	eachShape(t, func(t *testing.T, _ string, c *console.Console, line func(string) string) {
		dir := t.TempDir()
		log, pid := filepath.Join(dir, "log"), filepath.Join(dir, "pid")
		// A child in its own process group, like the one timeout creates, also writes.
		script := fmt.Sprintf(
			`echo $PPID >%[2]s; timeout 60 sh -c "while :; do echo c >>%[1]s; done" & while :; do echo p >>%[1]s; done`,
			log, pid)
		const valid = 5 * time.Second
		c.Type(fmt.Sprintf("export %s=%v %s=yes; ", validVar, valid, renewedVar) + line(run(script)))
		for text := ""; !strings.Contains(text, "c") || !strings.Contains(text, "p"); text = contents(t, log) {
			time.Sleep(time.Millisecond)
		}
		c.Type(console.CtrlZ)
		c.Await("Stopped")
		runner := strings.TrimSpace(contents(t, pid))
		for state(t, runner) != 'T' { // a script's shell stops before its runner
			time.Sleep(time.Millisecond)
		}
		past := time.Now().Add(valid) // the grant is no longer renewed
		stopped := len(contents(t, log))
		time.Sleep(time.Until(past))
		c.Type("fg; echo b\"\"ack $?\n")
		c.Await("back")
		if n := len(contents(t, log)); n != stopped {
			t.Errorf("%d bytes were written after the stop", n-stopped)
		}
	})
}

// state is a process's state in /proc.
func state(t *testing.T, pid string) byte {
	t.Helper()
	_, after, found := strings.Cut(contents(t, "/proc/"+pid+"/stat"), ") ")
	if !found {
		t.Fatalf("no process %s", pid)
	}
	return after[0]
}

func contents(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil && !os.IsNotExist(err) {
		t.Fatalf("got %v; want a readable or missing file", err)
	}
	return string(b)
}

// TestCtrlCEndsScript: Ctrl-C also ends the loop or script around the runner, even if the
// command had the terminal.
func TestCtrlCEndsScript(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"plain":        `echo u""p; exec sleep 60`,
		"after prompt": `echo w""ord: >/dev/tty; read y </dev/tty; echo u""p; exec sleep 60`,
	} {
		t.Run(name, func(t *testing.T) {
			eachShell(t, func(t *testing.T, shell string, c *console.Console) {
				loop := "for i in 1 2; do " + run(script) + "; done"
				for _, line := range []string{scriptOf(t, shell, run(script), "echo n\"\"ext"), scriptOf(t, shell, loop), loop} {
					c.Type(line + "\n")
					if name != "plain" {
						c.Await("word:")
						c.Type("w\n")
					}
					c.Await("up")
					c.Type(console.CtrlC)
					c.Code(130)
					if screen := c.Screen(); strings.Contains(screen, "next") || strings.Contains(screen, "up") {
						t.Errorf("%s went on: %q", line, screen)
					}
				}
			})
		})
	}
}

// Ctrl-\ terminates the command and the runner, and the runner dumps no core.
func TestSIGQUITLeavesNoCoreDump(t *testing.T) {
	eachShell(t, func(t *testing.T, _ string, c *console.Console) {
		dir := t.TempDir()
		c.Type("cd " + dir + "; ulimit -c unlimited\n")
		c.Type(run(`ulimit -c 0; echo u""p; exec sleep 60`) + "\n")
		c.Await("up")
		c.Type(console.CtrlBackslash)
		c.Await("Quit")
		c.Code(131)
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("the runner leaves %v (%v)", left, err)
		}
	})
}
