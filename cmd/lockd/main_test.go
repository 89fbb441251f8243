package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	_ "github.com/lockd-io/lockd/lockapi/mem" // for --backend mem://
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// TestMain makes the test binary behave as lockd if it is called by that name.
func TestMain(m *testing.M) {
	testscript.Main(foregroundTests{m}, map[string]func(){
		"lockd": main, "lockd-killer": main, "lockd-output": main, "lockd-script": main, "again": again,
	})
}

// foregroundTests runs the tests as if from a terminal.
type foregroundTests struct{ *testing.M }

func (a foregroundTests) Run() int {
	kit.RestoreSignals()
	return a.M.Run()
}

// lockd starts the program.
func lockd(t *testing.T, args ...string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	return lockdTo(t, os.Stderr, args...)
}

// lockdTo is lockd with its standard error sent to a writer.
func lockdTo(t *testing.T, stderr io.Writer, args ...string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	cmd := exec.Command("lockd", args...)
	cmd.Stderr = stderr
	return program(t, cmd)
}

// program starts a command, and kills it at the end of the test.
func program(t *testing.T, cmd *exec.Cmd) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd, bufio.NewScanner(out)
}

// awaitLine reads until a line has the prefix, and returns the rest of that line.
func awaitLine(t *testing.T, lines *bufio.Scanner, prefix string) string {
	t.Helper()
	for lines.Scan() {
		if rest, found := strings.CutPrefix(lines.Text(), prefix); found {
			return rest
		}
	}
	t.Fatalf("the program ended without a line %q", prefix)
	return ""
}

// stopProgram stops a program with a signal and checks that it exits with 0.
func stopProgram(t *testing.T, cmd *exec.Cmd, sig syscall.Signal) {
	t.Helper()
	require.NoError(t, cmd.Process.Signal(sig))
	if err := cmd.Wait(); err != nil {
		t.Errorf("ended by %v: %v", sig, err)
	}
}

// TestScripts runs testdata/*.txtar against one shared cluster. They cover lockd-jepsen too.
func TestScripts(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	jepsenDir := filepath.Dir(servers.Jepsen(t))
	temporary := t.TempDir()
	dev := exec.Command("lockd", "dev", "--listen", "127.0.0.1:0", "--log-level", "error")
	dev.Env = append(os.Environ(), "TMPDIR="+temporary)
	dev.Stderr = os.Stderr
	_, lines := program(t, dev)
	endpoints := awaitLine(t, lines, "ready endpoints=")
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(e *testscript.Env) error {
			ours, others, _ := strings.Cut(e.Getenv("PATH"), ":") // this test's lockd stays first
			e.Setenv("PATH", ours+":"+jepsenDir+":"+others)
			e.Setenv("LOCKD_ENDPOINTS", endpoints)
			e.Setenv("XDG_STATE_HOME", filepath.Join(e.WorkDir, "state"))
			e.Setenv("XDG_CONFIG_HOME", os.Getenv("XDG_CONFIG_HOME")) // see package isolate
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"code": code, "await": await, "shows": shows},
	})
	t.Cleanup(func() {
		stopProgram(t, dev, syscall.SIGINT)
		left, err := os.ReadDir(temporary)
		if err != nil || len(left) > 0 {
			t.Errorf("dev leaves %v in the temporary directory (%v)", left, err)
		}
	})
}

// code N COMMAND...: asserts that the command exits with N.
//
// An argument BRIEFLY is a short duration for --wait. A wait that ends before the cluster has
// responded exits with 69, so the command is then rerun with a longer one.
func code(ts *testscript.TestScript, _ bool, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	briefly := slices.Index(args, "BRIEFLY")
	for wait := 100 * time.Millisecond; ; wait *= 4 {
		if briefly >= 0 {
			args[briefly] = wait.String()
		}
		got := exitCodeOf(ts, args[1:])
		if got == want {
			return
		}
		if briefly < 0 || got != cli.ExitUnavailable || wait > time.Minute {
			ts.Fatalf("exit code %d, want %d", got, want)
		}
	}
}

func exitCodeOf(ts *testscript.TestScript, command []string) int {
	err := ts.Exec(command[0], command[1:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	ts.Check(err)
	return 0
}

// await TEXT COMMAND...: runs the command until it prints the text.
func await(ts *testscript.TestScript, _ bool, args []string) {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		if err := ts.Exec(args[1], args[2:]...); err == nil && strings.Contains(ts.ReadFile("stdout"), args[0]) {
			return
		}
	}
	ts.Fatalf("no %q", args[0])
}

// shows N PATTERN COMMAND...: runs the command until it prints N matches of the pattern.
func shows(ts *testscript.TestScript, _ bool, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	pattern, err := regexp.Compile("(?m)" + args[1])
	ts.Check(err)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		if err := ts.Exec(args[2], args[3:]...); err == nil && len(pattern.FindAllString(ts.ReadFile("stdout"), -1)) == want {
			return
		}
	}
	ts.Fatalf("not %d of %s", want, pattern)
}

// again TEXT COMMAND... is a program that reruns the command until it prints the text. On a busy
// host, a command with a short timeout can exit before it has a result. Any other failure is fatal.
func again() {
	for {
		out, err := exec.Command(os.Args[2], os.Args[3:]...).CombinedOutput()
		text := string(out)
		undecided := strings.HasPrefix(text, "undecided:") || strings.Contains(text, `"verdict":"undecided"`) ||
			strings.Contains(text, context.DeadlineExceeded.Error())
		if err != nil && !undecided {
			fmt.Print(text)
			os.Exit(cli.ExitFailure)
		}
		if err == nil && strings.Contains(text, os.Args[1]) {
			fmt.Print(text)
			return
		}
	}
}
