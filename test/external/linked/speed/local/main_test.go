package main

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit/bench"
)

// TestMain lets the test binary act as the child processes.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		main()
		return
	}
	os.Exit(m.Run())
}

// A short run: every table can be measured, and every lock provides mutual exclusion.
func TestTables(t *testing.T) {
	var out strings.Builder
	args := strings.Fields("-rounds 1 -time 20ms -idle 3 -locks 1000 -dir " + t.TempDir())
	if err := bench.Run(t.Context(), compare, args, &out); err != nil {
		t.Fatal(err)
	}
	for _, l := range locks {
		if want := map[bool]int{true: 3, false: 1}[l.shareable]; strings.Count(out.String(), l.name+" ") != want {
			t.Errorf("%s is not in %d tables", l.name, want)
		}
	}
	t.Log("\n", &out)
}

// A lock that provides no mutual exclusion is detected.
func TestNoExclusion(t *testing.T) {
	e := &bench.Env{Dir: t.TempDir(), Duration: 200 * time.Millisecond}
	if err := compile(t.Context(), e.Dir); err != nil {
		t.Fatal(err)
	}
	noLock := row(e, "nothing", func(r *run) ([]float64, error) { return r.contest("nothing", 2) })
	// On a busy host, the two processes might not overlap in some rounds.
	if _, err := bench.Alternate(t.Context(), 20, noLock); !errors.Is(err, errNoExclusion) {
		t.Errorf("two processes without a lock: %v", err)
	}
}
