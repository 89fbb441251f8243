package spec

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// A system is the real code behind a model. The network, Raft and the clocks' hardware are the
// trace's.
type system interface {
	// step performs an action. It returns an error if the code cannot.
	step(action string, args []int) error
	// state describes the system as the model prints it.
	state() string
}

var systems = map[string]func(*testing.T) system{
	"takeover": newCluster,
	"session":  newSession,
	"cache":    newCache,
	"restore":  newRestore,
}

// A trace is a run of a model, with a line for each step.
type trace struct {
	title string // "walk 3", or "without T1" for a counterexample
	steps []string
}

const withoutRule = "without "

func tracesFile(model string) string { return "testdata/" + model + ".txt" }

func readTraces(t *testing.T, model string) (all []trace) {
	text, err := os.ReadFile(tracesFile(model))
	require.NoError(t, err)
	for section := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		lines := strings.Split(section, "\n")
		all = append(all, trace{strings.TrimPrefix(lines[0], "# "), lines[1:]})
	}
	return all
}

// replay returns an error at the first step after which the system differs from the trace.
func (tr trace) replay(t *testing.T, s system) error {
	for i, line := range tr.steps {
		step, want, _ := strings.Cut(line, " -> ")
		words := strings.Fields(step)
		var args []int
		for _, word := range words[1:] {
			n, err := strconv.Atoi(word)
			require.NoError(t, err)
			args = append(args, n)
		}
		if err := s.step(words[0], args); err != nil {
			return fmt.Errorf("step %d, %q: %w", i+1, step, err)
		}
		if got := s.state(); got != want {
			return fmt.Errorf("step %d, %q: the code has %s, and the model %s", i+1, step, got, want)
		}
	}
	return nil
}

//fault:stale-reading-continued
//fault:reading-names-late-entry
//fault:snapshot-forgets-its-entries
//fault:time-goes-back
//fault:fast-clock
//fault:old-sample-counts
//fault:deadline-moves-back
//fault:missed-recall-extends-lease
//fault:unanswered-recall-extends-lease
func TestReplay(t *testing.T) {
	for model, newSystem := range systems {
		for _, tr := range readTraces(t, model) {
			t.Run(model+"/"+tr.title, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					err := tr.replay(t, newSystem(t))
					switch isCounterexample := strings.HasPrefix(tr.title, withoutRule); {
					case isCounterexample && err == nil:
						t.Errorf("the code follows this counterexample:\n%s", strings.Join(tr.steps, "\n"))
					case isCounterexample:
						t.Log(err)
					case err != nil:
						t.Error(err)
					}
				})
			})
		}
	}
}

// bit returns a boolean as the models print it.
func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}
