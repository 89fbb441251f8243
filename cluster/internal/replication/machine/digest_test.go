package machine

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/fsm"
)

// labelled opens a session with a different label on each node, which no outcome reveals, and
// compares the digests.
func labelled(t *testing.T, labels map[string]string) *voterGroup {
	ids := slices.Sorted(maps.Keys(labels))
	j := newVoterGroup(t, ids...)
	digests := make(map[string]fsm.Check)
	for id, m := range j.nodes {
		m.DigestEvery = 2
		for n := range uint64(2) {
			c := openCommand(n)
			c.Label = labels[id]
			m.run(fsm.Check{}, c)
		}
		digests[id] = m.digest(<-m.frozen)
	}
	for _, id := range ids {
		j.nodes[id].audit(context.Background(), Voters{
			Self: id, IDs: func() []string { return ids },
			Digest: func(_ context.Context, voter string, at fsm.Index) (uint64, error) {
				if digest, known := j.nodes[voter].DigestAt(at); known {
					return digest, nil
				}
				return 0, errors.New("unknown")
			},
		}, digests[id])
		if j.nodes[id].Facts().Chain != j.nodes[ids[0]].Facts().Chain {
			t.Error("the outcomes show the difference: nothing is tested")
		}
	}
	return j
}

//fault:divergence-ignored
func TestDigests(t *testing.T) {
	for _, c := range []struct {
		name    string
		labels  map[string]string
		stopped []string
	}{
		{"all the same", map[string]string{"a": "x", "b": "x", "c": "x"}, nil},
		{"one differs", map[string]string{"a": "x", "b": "y", "c": "x"}, []string{"b"}},
		{"all differ", map[string]string{"a": "x", "b": "y", "c": "z"}, nil},
		{"two against two", map[string]string{"a": "x", "b": "x", "c": "y", "d": "y"}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				labelled(t, c.labels).want(c.name, c.stopped, nil)
			})
		})
	}
}
