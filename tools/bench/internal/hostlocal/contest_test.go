package hostlocal

import (
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// A lock that provides no mutual exclusion is detected.
func TestNoExclusion(t *testing.T) {
	e := &bench.Env{Dir: t.TempDir(), Duration: 200 * time.Millisecond}
	if err := compile(t.Context(), e.Dir); err != nil {
		t.Fatal(err)
	}
	noLock := contender(e, "no lock", "nothing", 2)
	// On a busy host, the two processes might not overlap in some rounds.
	if _, err := bench.Alternate(t.Context(), 20, noLock); !errors.Is(err, errNoExclusion) {
		t.Errorf("two processes without a lock: %v", err)
	}
}
