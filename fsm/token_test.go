package fsm

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

func startOf(year int) api.WallTime {
	return api.WallTime(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
}

func floorIn(year int) api.Token { return FloorAt(startOf(year)) }

func takeOver(s *State, floor api.Token) {
	takeover := api.Command{Op: api.OpTakeover, Nonce: api.Nonce{Lo: 1}, Floor: floor}
	s.Apply(s.Applied()+1, 1, &Entry{Commands: []api.Command{takeover}})
}

// openSession opens a session, and returns its name in a storybook.
func openSession(t *testing.T, s *State) string {
	return fmt.Sprint("s", play(t, s, "open a").Session)
}

func TestImplausibleClocksHaveNoFloor(t *testing.T) {
	wantPrinted(t, "0 0 0 0 0 0",
		FloorAt(math.MinInt64), floorIn(1970), floorIn(2025), floorIn(2059), floorIn(2060), FloorAt(math.MaxInt64))
}

// Each year's cluster starts empty. Its numbers exceed the previous one's, a float64 represents
// them, and snapshots work at every floor.
//
//fault:floor-ignored
//fault:floor-spares-sessions
//fault:floor-spares-grants
func TestFloorInEveryYear(t *testing.T) {
	old := New()
	play(t, old, "open a", "s1#1 acquire x")
	for year := 2026; year <= 2058; year++ {
		s := New()
		takeOver(s, floorIn(year))
		session := openSession(t, s)
		r := play(t, s, session+"#1 acquire x")
		play(t, s, session+"#2 acquire x owner=other wait=forever")
		if r.Token <= old.lastToken || r.Token >= api.TokenExact {
			t.Errorf("%d: token %v, after %v", year, r.Token, old.lastToken)
		}
		if s.lastSession <= old.lastSession || r.Grant <= old.lastGrant || s.lastWaiter <= old.lastWaiter {
			t.Errorf("%d: session %s, grant %v or waiter %v repeats", year, session, r.Grant, s.lastWaiter)
		}
		old = restored(t, s)
	}
}

func TestGapsAreBounded(t *testing.T) {
	s := New()
	for i := range api.Token(2 * gapsMax) {
		takeOver(s, floorMin+100*i)
	}
	gaps := restored(t, s).Gaps()
	wantPrinted(t, "32 true true", len(gaps), gaps[0] == Gap{tokenStart, floorMin}, gaps[gapsMax-1].To == s.lastToken)
}

// Without an election, a cluster's tokens pass a younger cluster's, and no gap is evicted.
//
//fault:floor-only-at-takeover
func TestFloorPassesStrayCluster(t *testing.T) {
	s, stray := New(), New()
	takeOver(s, floorIn(2030))
	takeOver(s, floorIn(2031))
	takeOver(stray, floorIn(2032))
	seen := play(t, stray, openSession(t, stray)+"#1 acquire x").Token
	for i := range api.Token(2 * gapsMax) {
		s.Apply(s.Applied()+1, 1, &Entry{Floor: floorIn(2033) + i})
	}
	token := play(t, s, openSession(t, s)+"#1 acquire x").Token
	wantPrinted(t, "true 2", token > seen, len(s.Gaps()))
}

func TestSuccessorFloorPassesIDs(t *testing.T) {
	for name, counter := range map[string]func(*State) *uint64{
		"tokens":   func(s *State) *uint64 { return (*uint64)(&s.lastToken) },
		"sessions": func(s *State) *uint64 { return (*uint64)(&s.lastSession) },
		"grants":   func(s *State) *uint64 { return (*uint64)(&s.lastGrant) },
		"waiters":  func(s *State) *uint64 { return (*uint64)(&s.lastWaiter) },
	} {
		old, next := New(), New()
		takeOver(old, floorIn(2031))
		*counter(old) += 1000
		takeOver(next, old.SuccessorFloor())
		if got, want := *counter(next), *counter(old); got != want {
			t.Errorf("%s continue after %d, want %d", name, got, want)
		}
	}
}

//fault:median-of-unsorted-clocks
//fault:floor-without-quorum
func TestFloorOfClocks(t *testing.T) {
	for name, c := range map[string]struct {
		years        []int
		voters, want int
	}{
		"no clock":                  {nil, 0, 1970},
		"one is trusted":            {[]int{2050}, 1, 2050},
		"one of two is ahead":       {[]int{2031, 2050}, 1, 2031},
		"one of two is behind":      {[]int{2027, 2031}, 3, 2027},
		"one of two was never set":  {[]int{1970, 2031}, 3, 2031},
		"one of three is ahead":     {[]int{2031, 2031, 2050}, 3, 2031},
		"one of three is behind":    {[]int{2027, 2031, 2031}, 1, 2031},
		"two of four are ahead":     {[]int{2031, 2031, 2050, 2051}, 3, 2031},
		"none is plausible":         {[]int{1970, 2060}, 1, 1970},
		"one is no quorum of three": {[]int{2050}, 3, 1970},
		"two are no quorum of four": {[]int{2050, 2050}, 4, 1970},
	} {
		for _, years := range kit.Permutations(c.years...) {
			var clocks []api.WallTime
			for _, year := range years {
				clocks = append(clocks, startOf(year))
			}
			if got := FloorOf(clocks, c.voters); got != floorIn(c.want) {
				t.Errorf("%s: the floor of %v is %v, want %v", name, years, got, floorIn(c.want))
			}
		}
	}
}

func TestEntryFloorIsBounded(t *testing.T) {
	var e Entry
	require.NoError(t, DecodeEntry(encodeEntry(&Entry{Floor: api.FloorLimit}), &e))
	require.ErrorIs(t, DecodeEntry(encodeEntry(&Entry{Floor: api.FloorLimit + 1}), &e), api.ErrCorrupt)
}

// The backup's own floor dates it, even if its last entry had none.
//
//fault:restore-forgets-lead
func TestFloorAfterBackup(t *testing.T) {
	const last = floorMin + 1000
	for name, c := range map[string]struct{ saved, now, want api.Token }{
		"the counter followed the floor": {last, last + 500, last + 501},
		"the counter had a lead":         {last - 100, last + 500, last + 601},
		"the counter is still ahead":     {last - 100, last - 50, last + 51 + tokensUnknown},
		"the clocks have gone back":      {last, last - 50, last + 1 + tokensUnknown},
		"no plausible clock now":         {last, 0, last + 1 + tokensUnknown},
		"no plausible clock then":        {0, last + 500, last + 500},
	} {
		old := NewAfter(api.LevelLatest, last)
		old.Apply(1, 1, &Entry{Floor: c.saved})
		old.Apply(2, 1, &Entry{})
		if got := backupOf(t, old).FloorAfter(c.now); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
