package child

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
)

// The reader is two scripts deep, so its SIGTERM comes after the writer's. One that ignores
// SIGTERM must still reach the end of its input. The command outlives the delay that began with its
// own signal.
//
//fault:stop-truncates-pipeline
func TestStoppedPipelineDoesNotLookComplete(t *testing.T) {
	kit.Large(t)
	for trap, want := range map[string]string{"echo stopped; exit": "stopped", "": "complete"} {
		c := shell(`trap 'sleep 2; exit' TERM
			sleep 600 | ( ( (trap '` + trap + `' TERM; echo ready; read line; echo complete); :); :) & wait`)
		signals := make(chan os.Signal)
		c.Signals = signals
		out := outputOf(t, &c)
		done := startRun(t, newGrant(time.Hour), c)
		readLine(t, out)
		signals <- unix.SIGTERM
		awaitEnd(t, done)
		assert.Equal(t, want, readLine(t, out))
	}
}

// The command's end of the pipe closes as it dies, before there is any orphan.
//
//fault:stop-truncates-commands-pipe
func TestStoppedWriterDoesNotLookComplete(t *testing.T) {
	for range 10 { // with the fault, the signal can still arrive before the end of the input
		c := shell(`exec bash -c 'exec 3> >( (trap "echo stopped; exit" TERM; echo ready; read line; echo complete); :)
		exec sleep 600'`)
		signals := make(chan os.Signal)
		c.Signals = signals
		out := outputOf(t, &c)
		done := startRun(t, newGrant(time.Hour), c)
		readLine(t, out)
		signals <- unix.SIGTERM
		awaitEnd(t, done)
		assert.Equal(t, "stopped", readLine(t, out))
	}
}
