package storage

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// Salvage returns the longest prefix of the history that the snapshots and the log provide.
func TestSalvage(t *testing.T) {
	type snapshot struct {
		index, term uint64
		corrupt     bool
	}
	for name, c := range map[string]struct {
		first, last, corrupt uint64 // entries, all of term 1
		snapshots            []snapshot
		applied              api.Index // 0 if there is no state
		err                  string
	}{
		"empty":                    {1, 0, 0, nil, 0, "it has no entries"},
		"only a log":               {1, 3, 0, nil, 3, "<nil>"},
		"only a snapshot":          {1, 0, 0, []snapshot{{5, 1, false}}, 5, "<nil>"},
		"overlap":                  {5, 7, 5, []snapshot{{5, 1, false}}, 7, "<nil>"},
		"no overlap":               {6, 7, 0, []snapshot{{5, 1, false}}, 7, "<nil>"},
		"gap":                      {8, 9, 0, []snapshot{{5, 1, false}}, 5, "entries 6 to 7 are missing"},
		"corrupt entry":            {1, 4, 3, nil, 2, "entry 3"},
		"interrupted install":      {5, 9, 0, []snapshot{{5, 2, false}}, 5, "<nil>"},
		"corrupt snapshot":         {3, 4, 0, []snapshot{{2, 1, false}, {5, 1, true}}, 4, "snapshot 1-5-"},
		"log replaces a snapshot":  {3, 5, 0, []snapshot{{2, 1, false}, {5, 1, true}}, 5, "<nil>"},
		"nothing replaces the log": {3, 5, 0, nil, 0, "entries 1 to 2 are missing"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := writtenStorage(t, dir)
			entries := testLogs(c.first, c.last)
			for _, e := range entries {
				e.Data = fsm.SealEntry(fsm.AppendEntryHeader(nil), 1, 0, 0, fsm.Check{}, 0)
				if e.Index == c.corrupt {
					e.Data = e.Data[:1]
				}
			}
			require.NoError(t, s.failStop.StoreLogs(entries))
			for _, snap := range c.snapshots {
				state := fsm.New()
				state.Apply(api.Index(snap.index), api.Term(snap.term), &fsm.Entry{})
				id := saveSnapshot(t, s, snap.index, snap.term, state.View())
				if snap.corrupt {
					damageFile(t, filepath.Join(dir, datadir.SnapshotDir, id, contentFile), 0)
				}
			}
			s.close(t)
			state, err := Salvage(dir, s.me.Record())
			if (state == nil) != (c.applied == 0) || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Fatalf("got a state: %t; error %v, want %q", state != nil, err, c.err)
			}
			if state != nil && state.Applied() != c.applied {
				t.Errorf("applied %d, want %d", state.Applied(), c.applied)
			}
		})
	}
}

// An entry that panics has had a part of its effect, which the salvaged state must not have.
//
//fault:salvage-keeps-half-an-entry
func TestSalvageStopsBeforeAPanic(t *testing.T) {
	dir := t.TempDir()
	s := writtenStorage(t, dir)
	entries := testLogs(1, 5)
	for _, e := range entries {
		open := api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: e.Index}, TTL: api.TTLMax, Label: fmt.Sprint("c", e.Index)}
		e.Data = fsm.SealEntry(api.AppendCommand(fsm.AppendEntryHeader(nil), &open), 1, 0, 0, fsm.Check{}, 1)
	}
	require.NoError(t, s.failStop.StoreLogs(entries))
	s.close(t)
	state, err := salvageWith(dir, s.me.Record(), func(s *fsm.State, i api.Index, _ api.Term, e *fsm.Entry) []api.Outcome {
		outcomes := s.Apply(i, 1, e)
		if i == 4 {
			panic("planted")
		}
		return outcomes
	})
	require.ErrorIs(t, err, fsmbug.Err)
	if text := err.Error(); !strings.Contains(text, "before entry 4 of 5") || !strings.Contains(text, `client="c4"`) {
		t.Errorf("got %q; want the entry and its client", text)
	}
	if sessions, _, _ := state.Sizes(); state.Applied() != 3 || sessions != 3 {
		t.Errorf("applied %d entries, with %d sessions; want 3 of each", state.Applied(), sessions)
	}
}
