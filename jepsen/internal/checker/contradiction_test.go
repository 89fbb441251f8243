package checker

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
)

// FalseContradictions returns the contradictions in linearizable parts. Linearizable would report
// them only after a slow search, which small histories never cause.
func FalseContradictions(h history.History) (found []Finding) {
	split, _ := splitOf(h)
	for _, part := range split {
		if rules := rulesOf(part); search(rules, part, boundsOf(time.Minute)) == porcupine.Ok {
			found = append(found, contradictions(rules, part, time.Minute)...)
		}
	}
	return found
}

func TestStateMachineHasNoContradiction(t *testing.T) {
	for seed := range uint64(20) {
		w := newSimulation(seed, 6)
		for range 1500 {
			w.step()
		}
		split, _ := splitOf(w.finish())
		for _, part := range split {
			require.Empty(t, contradictions(rulesOf(part), part, time.Minute), "seed %d", seed)
		}
	}
}

// findings.txt has the words for every kind of violation. The flag -rewrite updates it.
func TestFindings(t *testing.T) {
	bad := histories(t, "bad")
	datadriven.RunTest(t, "testdata/findings.txt", func(*testing.T, *datadriven.TestData) string {
		var text strings.Builder
		for _, name := range slices.Sorted(maps.Keys(bad)) {
			for _, f := range Linearizable(bad[name], time.Minute).Findings {
				fmt.Fprintf(&text, "%s: %s\n", name, f)
			}
		}
		return text.String()
	})
}

// appendCall appends a successful call that follows all others.
func appendCall(h history.History, kind history.Kind, client int, name string) history.History {
	at := int64(10 * (len(h) + 1))
	return append(h, history.Op{
		ID: len(h) + 1, Client: client, Session: uint64(client), Kind: kind, Call: at, Return: at + 5, Status: history.OK,
		Wants: []history.LockSpec{{Name: name, Mode: history.Exclusive}},
	})
}

func TestEveryLockIsExplained(t *testing.T) {
	var h history.History
	for i, name := range []string{"a", "b"} {
		for range 10 {
			h = appendCall(h, history.Acquire, 1+i, name)
			h = appendCall(h, history.Release, 1+i, name)
		}
		h = appendCall(h, history.Acquire, 1+i, name)
		h = appendCall(h, history.Acquire, 3+i, name)
	}
	found := Linearizable(h, time.Minute).Findings
	require.Len(t, found, 2)
	require.Equal(t, []int{22, 21}, found[0].Ops)
	require.Equal(t, []int{44, 43}, found[1].Ops)
}
