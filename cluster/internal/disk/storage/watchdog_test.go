//go:build unix

package storage

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/pause"
)

// writesPaused is set in the process that TestPausedProcessIsNotAHungDisk stops.
const writesPaused = "TEST_WRITES_PAUSED"

// A process that is paused during a write and then resumed does not consider its disk hung.
func TestPausedProcessIsNotAHungDisk(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second
	if os.Getenv(writesPaused) != "" {
		g := &failStop{role: idle, writeTimeout: timeout / hangFactor}
		err := g.write("test", func() error {
			fmt.Println("writing")
			_, err := bufio.NewReader(os.Stdin).ReadString('\n')
			return err
		})
		fmt.Println("written", err)
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestPausedProcessIsNotAHungDisk$")
	child.Env = append(os.Environ(), writesPaused+"=1")
	in, err := child.StdinPipe()
	require.NoError(t, err)
	out, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	defer func() { _ = child.Wait() }()
	lines := bufio.NewScanner(out)
	says := func(want string) {
		t.Helper()
		if !lines.Scan() || lines.Text() != want {
			t.Errorf("it says %q, want %q", lines.Text(), want)
		}
	}
	says("writing")
	assert.NoError(t, pause.Processes(child.Process))
	time.Sleep(timeout + timeout/watchdogTicks) // this pause is what the test is about
	assert.NoError(t, child.Process.Signal(syscall.SIGCONT))
	time.Sleep(timeout / watchdogTicks) // the watchdog would expire now
	fmt.Fprintln(in, "go on")
	says("written <nil>")
	_ = in.Close()
	for lines.Scan() {
	}
}

// A watchdog that is stopped during a tick does not tick again.
func TestStoppedWatchdogDoesNotExpire(t *testing.T) {
	barked := make(chan struct{}, 1)
	w := startWatchdog(time.Hour, func() { barked <- struct{}{} })
	w.stop()
	for range 2 * watchdogTicks {
		w.tick()
	}
	if len(barked) > 0 {
		t.Error("it barked")
	}
	if w.timer.Stop() {
		t.Error("it would look again")
	}
}
