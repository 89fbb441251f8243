package checker

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// WrongCuts compares the search of each part of a small history, which Linearizable does not cut,
// with searches that cut it everywhere.
func WrongCuts(h history.History) (wrong []string) {
	split, _ := splitOf(h)
	for _, part := range split {
		b := boundsOf(time.Minute)
		want := search(rulesOf(part), part, b)
		for _, b.pieceSize = range []int{1, 2, 5} {
			if got := search(rulesOf(part), part, b); got != want {
				wrong = append(wrong, fmt.Sprintf("%v in pieces of %d, but %v as a whole", got, b.pieceSize, want))
			}
		}
	}
	return wrong
}

func TestCutsKeepVerdicts(t *testing.T) {
	for _, kind := range []string{"good", "bad"} {
		for name, h := range histories(t, kind) {
			require.Empty(t, WrongCuts(h), name)
		}
	}
}

// contended returns a history of one lock in which a call is pending at all times. Every tenth
// holder's session expires.
func contended(holders int) (h history.History) {
	x := []history.LockSpec{{Name: "x", Mode: history.Exclusive}}
	for i := range holders {
		at := int64(100 + 10*i)
		acquire := history.Op{
			ID: 2 * i, Client: i, Session: uint64(i + 1), Kind: history.Acquire, Wants: x, Wait: -1,
			Call: at - 25, Return: at, Status: history.OK, Tokens: []uint64{uint64(i + 1)},
		}
		end := history.Op{
			ID: 2*i + 1, Client: i, Session: acquire.Session, Kind: history.Release,
			Call: at + 1, Return: at + 2, Status: history.OK,
		}
		if i%10 == 0 {
			end.Kind = history.Ended
		}
		h = append(h, acquire, end)
	}
	return h
}

func TestMemoryIsProportional(t *testing.T) {
	allocated := func(holders int) float64 {
		h := contended(holders)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		require.Equal(t, verdict.Pass, Linearizable(h, time.Hour).Verdict)
		runtime.ReadMemStats(&after)
		return float64(after.TotalAlloc - before.TotalAlloc)
	}
	require.Less(t, allocated(16000)/allocated(2000), 10.0, "eight times the operations")
}

// The highest token is handed from piece to piece.
func TestViolationInALaterPiece(t *testing.T) {
	h := contended(2000)
	for i := 10; i < len(h)-2; i++ {
		h[i].Tokens = nil
	}
	h[len(h)-2].Tokens = []uint64{3}
	require.Equal(t, porcupine.Illegal, search(rulesOf(h), h, boundsOf(time.Hour)))
}

func TestSearchGivesUpAtItsMemoryBound(t *testing.T) {
	b := bounds{time: time.Hour, pieceSize: 50, states: 1000}
	var h history.History
	for i := range 40 { // no order is valid, and there are 2^39 subsets to try
		h = append(h, history.Op{
			ID: i, Session: uint64(i), Kind: history.Acquire, Call: 1, Return: 2, Status: history.OK,
			Wants: []history.LockSpec{{Name: "x", Mode: history.Permits, Permits: 1, Limit: 39}},
		})
	}
	require.Equal(t, porcupine.Unknown, search(rulesOf(h), h, b))
}
