package checker

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

func histories(t *testing.T, kind string) map[string]history.History {
	t.Helper()
	all := historiesOf(t, kind)
	if len(all) < 30 {
		t.Fatalf("%d histories, want at least 30", len(all))
	}
	return all
}

func historiesOf(t *testing.T, kind string) map[string]history.History {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("testdata", kind, "*.jsonl"))
	require.NoError(t, err)
	all := make(map[string]history.History)
	for _, path := range paths {
		file, err := os.Open(path)
		require.NoError(t, err)
		h, err := history.Load(file)
		file.Close()
		if err != nil {
			t.Fatalf("%s: got %v; want no error", path, err)
		}
		all[strings.TrimSuffix(filepath.Base(path), ".jsonl")] = h
	}
	return all
}

// These histories look invalid but are valid.
func TestGoodHistories(t *testing.T) {
	for name, h := range histories(t, "good") {
		t.Run(name, func(t *testing.T) {
			if got := Linearizable(h, time.Minute); got.Verdict != verdict.Pass {
				t.Fatalf("got %v, %v; want %v", got.Verdict, got.Findings, verdict.Pass)
			}
			require.Empty(t, Witnessed(h).Findings)
		})
	}
}

// These histories look valid but are not.
func TestBadHistories(t *testing.T) {
	for name, h := range histories(t, "bad") {
		t.Run(name, func(t *testing.T) {
			got := Linearizable(h, time.Minute)
			if got.Verdict != verdict.Violated || len(got.Findings) == 0 {
				t.Fatalf("got %v, %v; want a violation", got.Verdict, got.Findings)
			}
		})
	}
}

// A finding singles out the operation whose response cannot be explained.
func TestFirstViolation(t *testing.T) {
	x := []history.LockSpec{{Name: "x", Mode: history.Exclusive}}
	h := slices.Clone(histories(t, "good")["mutex_turns"]) // ends at 8 ms with the lock free
	for i, o := range []history.Op{
		{Client: 1, Session: 1, Kind: history.Acquire, Wants: x, Grant: 3, Tokens: []uint64{3}},
		{Client: 2, Session: 2, Kind: history.Acquire, Wants: x, Grant: 4, Tokens: []uint64{4}},
		{Client: 2, Session: 2, Kind: history.Release, Grant: 4},
	} {
		o.ID, o.Status = 10+i, history.OK
		o.Call = int64(10+2*i) * int64(time.Millisecond)
		o.Return = o.Call + 1
		h = append(h, o)
	}
	got := Linearizable(h, time.Minute)
	if len(got.Findings) != 1 || !slices.Equal(got.Findings[0].Ops, []int{11, 10}) {
		t.Errorf("found %v, want operation 11, and 10 against it", got.Findings)
	}
}
