package checker

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/lockd-io/lockd/internal/statelog"
	"github.com/lockd-io/lockd/internal/verdict"
)

// Journals is the result of comparing the replicas' journals.
type Journals struct {
	Verdict  verdict.Verdict
	Entries  int // indexes compared, across replicas or across a restart
	Findings []Finding
}

// CompareJournals finds replicas whose states differ at the same index, because they applied
// different entries or the same entry with different effects (State Machine Safety in figure 3 of
// the Raft paper). It also compares each replica with itself across restarts. journals is keyed by
// replica name. The verdict is Undecided if there is nothing to compare.
func CompareJournals(journals map[string]io.Reader) (Journals, error) {
	type seen struct {
		hash     uint64
		by       string
		compared bool
	}
	states := make(map[uint64]seen)
	var out Journals
	for _, replica := range slices.Sorted(maps.Keys(journals)) {
		err := statelog.Load(journals[replica], func(e statelog.Entry) error {
			before, known := states[e.Index]
			switch {
			case !known:
				states[e.Index] = seen{hash: e.Hash, by: replica}
				return nil
			case before.hash != e.Hash && len(out.Findings) < findingsMax:
				out.Findings = append(out.Findings, Finding{What: fmt.Sprintf(
					"at index %d replica %s has the hash %016x, but %s has %016x", e.Index, before.by, before.hash, replica, e.Hash)})
			}
			if !before.compared {
				before.compared = true
				states[e.Index] = before
				out.Entries++
			}
			return nil
		})
		if err != nil {
			return Journals{}, fmt.Errorf("the journal of %s: %w", replica, err)
		}
	}
	switch {
	case len(out.Findings) > 0:
		out.Verdict = verdict.Violated
	case out.Entries > 0:
		out.Verdict = verdict.Pass
	default:
		out.Verdict = verdict.Undecided
	}
	return out, nil
}
