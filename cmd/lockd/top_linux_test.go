package main

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/console"
)

// On a terminal, lockd top shows a newly acquired lock, opens its details, and restores the
// terminal on exit.
func TestTopOnATerminal(t *testing.T) {
	kit.Large(t)
	t.Setenv("TMPDIR", t.TempDir())
	dev, lines := lockd(t, "dev", "--listen", "127.0.0.1:0", "--log-level", "error")
	endpoints := awaitLine(t, lines, "ready endpoints=")
	c := console.New(t, "dash", "LOCKD_ENDPOINTS="+endpoints, "LANG=C.UTF-8")
	c.Type("stty rows 24 cols 80; lockd top\n")
	c.Await("No locks are held.")
	holder, held := lockd(t, "run", "--endpoints", endpoints, "shown", "--", "sh", "-c", "echo held; exec sleep 1000")
	awaitLine(t, held, "held")
	c.Await("shown")
	c.Type("\r")
	c.Await("exclusive")
	c.Type("\x1b")
	c.Await("WAITING")
	c.Type(console.CtrlZ)
	c.Await("Stopped")
	c.Type("fg\n")
	c.Await("WAITING")
	c.Type("q")
	c.Await("\x1b[?1049l") // top consumes any input typed before this
	c.Code(0)
	assert.NoError(t, holder.Process.Signal(syscall.SIGTERM))
	_ = holder.Wait()
	stopProgram(t, dev, syscall.SIGINT)
}
