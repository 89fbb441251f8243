package spec

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// A system is the real code behind a model. The network, Raft and the clocks' hardware are the
// trace's.
type system interface {
	// step performs an action. It returns an error if the code cannot.
	step(action string, args []int) error
	// state describes the system as the model prints it.
	state() string
	// isSafe reports whether the model's claim is true of the code.
	isSafe() bool
}

var systems = map[string]func(*testing.T) system{
	"takeover": newCluster,
	"session":  newSession,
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

// parse splits a step into its action, the action's arguments, and the model's state after it.
func parse(t *testing.T, step string) (action string, args []int, state string) {
	call, state, _ := strings.Cut(step, " -> ")
	words := strings.Fields(call)
	for _, word := range words[1:] {
		n, err := strconv.Atoi(word)
		require.NoError(t, err)
		args = append(args, n)
	}
	return words[0], args, state
}

// follow requires that the system agrees with the model after each step of a walk.
func follow(t *testing.T, s system, walk trace) {
	for i, step := range walk.steps {
		action, args, want := parse(t, step)
		if err := s.step(action, args); err != nil {
			t.Fatalf("step %d, %q: %v", i+1, step, err)
		}
		if got := s.state(); got != want {
			t.Fatalf("step %d, %q: the code has %s", i+1, step, got)
		}
	}
}

// withstand requires that the system stays safe through all actions of a counterexample. It keeps
// the rule that the model has dropped, so its states differ, and it might refuse an action.
func withstand(t *testing.T, s system, counterexample trace) {
	for i, step := range counterexample.steps {
		action, args, _ := parse(t, step)
		_ = s.step(action, args)
		if !s.isSafe() {
			t.Fatalf("the code has %s after\n%s", s.state(), strings.Join(counterexample.steps[:i+1], "\n"))
		}
	}
}

//fault:stale-reading-continued
//fault:reading-names-late-entry
//fault:snapshot-forgets-its-entries
//fault:time-goes-back
//fault:fast-clock
//fault:old-sample-counts
//fault:deadline-moves-back
//fault:clock-starts-early
//fault:old-term-advances-time
//fault:no-margin
//fault:max-hold-ignored
//fault:rejection-renews
//fault:old-renewal-revives
//fault:stale-renewal-revives
//fault:revoked-grant-revived
//fault:last-event-moves-back
//fault:restore-ignores-ttls
//fault:backup-forgets-wait
//fault:command-runs-during-wait
func TestReplay(t *testing.T) {
	for model, newSystem := range systems {
		for _, tr := range readTraces(t, model) {
			t.Run(model+"/"+tr.title, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					if strings.HasPrefix(tr.title, withoutRule) {
						withstand(t, newSystem(t), tr)
					} else {
						follow(t, newSystem(t), tr)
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
