package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/testsize"
)

// Warnings and errors alert an operator, so a fleet in which nothing fails must log none: not when
// it starts, nor when replicas join it as voters, standbys and spares.
func TestHealthyStartLogsNoWarning(t *testing.T) {
	testsize.Large(t)
	// With a short timeout, a busy host would cause an election, which is worth a warning.
	f := newTestFleet(t, func(c *Config) { c.HeartbeatTimeout = 2 * time.Second })
	all := f.start(3)
	f.awaitShape(all, 3, 0)
	all = append(all, f.start(3)...)
	f.awaitShape(all, 3, 2)
	for _, r := range all {
		f.token(r)
	}
	for line := range strings.Lines(f.log.String()) {
		if strings.Contains(line, "level=WARN") || strings.Contains(line, "level=ERROR") {
			t.Errorf("got %s; want no warning and no error", strings.TrimSpace(line))
		}
	}
}
