//go:build linux

package local_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit"
)

// TestNoRoomForTheNextLog: see fillLog.
func TestNoRoomForTheNextLog(t *testing.T) {
	kit.Large(t)
	c, out := startChild(t, "full", t.TempDir())
	if line, _ := out.ReadString('\n'); !strings.Contains(line, "cannot create its next log") {
		t.Errorf("a full disk: %s", line)
	}
	assert.NoError(t, c.Wait())
}
