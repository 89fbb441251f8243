package machine

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// labeled opens a session with a different label on each node, which no outcome reveals, and
// compares the digests.
func labeled(t *testing.T, labels map[string]string) *voterGroup {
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
			Digest: func(_ context.Context, voter string, at api.Index) (uint64, error) {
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
				labeled(t, c.labels).want(c.name, c.stopped, nil)
			})
		})
	}
}

// A node digests its state once per interval and keeps the latest digests, unless it is alone.
func TestDigestsAreKept(t *testing.T) {
	for _, ids := range [][]string{{"a"}, {"a", "b"}} {
		synctest.Test(t, func(t *testing.T) {
			m := newTestMachine(t)
			m.DigestEvery = 3
			go m.Audit(t.Context(), Voters{
				Self: "a", IDs: func() []string { return ids },
				Digest: func(context.Context, string, api.Index) (uint64, error) { return 0, io.EOF },
			})
			const entries = 3 * (digestsKept + 1)
			for range entries {
				m.run(fsm.Check{})
				synctest.Wait()
			}
			for i := range api.Index(entries + 1) {
				if _, known := m.DigestAt(i); known != (len(ids) > 1 && i%3 == 0 && i > 3) {
					t.Errorf("voters %v: has a digest at %d: %t", ids, i, known)
				}
			}
		})
	}
}

// Without a quorum, an audit gives up after a few rounds, and logs only if digests differ.
func TestAuditWithoutQuorum(t *testing.T) {
	for digest, want := range map[uint64]bool{1: false, 2: true} {
		synctest.Test(t, func(t *testing.T) {
			m, log, asked := newTestMachine(t), new(strings.Builder), map[string]int{}
			m.Logger = slog.New(slog.NewTextHandler(log, nil))
			m.audit(t.Context(), Voters{
				Self: "a", IDs: func() []string { return []string{"a", "b", "c", "d"} },
				Digest: func(_ context.Context, voter string, _ api.Index) (uint64, error) {
					asked[voter]++
					if voter != "b" {
						return 0, io.EOF
					}
					return digest, nil
				},
			}, fsm.Check{Index: 1, Hash: 1})
			if asked["b"] != 1 || asked["c"] != digestRounds || m.failure != nil || log.Len() > 0 != want {
				t.Errorf("digest %d: asked %v, failure %v, logged %q", digest, asked, m.failure, log)
			}
		})
	}
}
