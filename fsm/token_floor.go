package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A fenced resource remembers tokens for longer than any cluster lives. So each leader's takeover
// carries a floor that is derived from the wall clock, and the counters of tokens and IDs are
// raised to it. The floor rises faster than they can. A cluster that starts on empty disks, or on
// old copies of its disks, therefore continues above everything that it has forgotten.
//
// A floor never lowers a counter, so a cluster that keeps its disks does not depend on the clock.

// tokenStart is the token counter of a new state.
const tokenStart api.Token = 1 << 48

const (
	// floorStart is 2026-01-01, and floorMin is the floor at that time. It exceeds the tokens of a
	// cluster that has never had a floor.
	floorStart api.WallTime = 1_767_225_600 * api.WallTime(api.Second)
	floorMin                = 2 * tokenStart
	// floorMax is the floor in 2058. It leaves decades of tokens up to TokenExact, whatever a wrong
	// clock has said.
	floorMax = api.TokenExact - 1<<48
	// FloorInterval is the time in which the floor rises by one token.
	FloorInterval api.Duration = 125
	// IDs rise more slowly, to keep them short: a million grants and waiters a second, and 125,000
	// sessions. No cluster sustains that.
	tokensPerGrant, tokensPerSession = 8, 64

	// gapsMax is how many gaps are remembered. Clients return from a lost history within fewer
	// elections.
	gapsMax = 32
)

// FloorAt returns the token floor at a wall-clock time, or 0 if the clock is not plausible: before
// 2026, or after April 2058.
func FloorAt(now api.WallTime) api.Token {
	if now < floorStart {
		return 0
	}
	floor := floorMin + api.Token(api.Duration(now-floorStart)/FloorInterval)
	if floor > floorMax {
		return 0
	}
	return floor
}

// A Gap is a jump of the token counter. A token or an etcd revision between From and To is from a
// history that was lost.
type Gap struct{ From, To api.Token }

// Gaps returns the first gap and the latest ones, in order. The caller must not modify the slice.
func (c *content) Gaps() []Gap { return c.gaps }

// HasIssuedTokens reports whether anything but gaps has moved the token counter. It can be wrongly
// true once gaps have been forgotten.
func (c *content) HasIssuedTokens() bool {
	last := tokenStart
	for _, gap := range c.gaps {
		if gap.From != last {
			return true
		}
		last = gap.To
	}
	return c.lastToken != last
}

// raiseCounters makes all later tokens and IDs higher than those of any cluster that has stayed
// below floor (I3).
func (s *State) raiseCounters(floor api.Token) {
	//fault:floor-spares-sessions skip
	s.lastSession = max(s.lastSession, api.SessionID(floor/tokensPerSession))
	//fault:floor-spares-grants skip
	s.lastGrant = max(s.lastGrant, api.GrantID(floor/tokensPerGrant))
	s.lastWaiter = max(s.lastWaiter, api.WaiterID(floor/tokensPerGrant))
	//fault:floor-ignored true
	if floor <= s.lastToken {
		return
	}
	s.gaps = append(slices.Clone(s.gaps), Gap{From: s.lastToken, To: floor})
	if len(s.gaps) > gapsMax {
		s.gaps = slices.Delete(s.gaps, 1, 2) // the first one covers all earlier clusters
	}
	s.lastToken = floor
}

func codeGaps(x *codec.Coder[[]byte], gaps *[]Gap) {
	last := api.Token(0)
	for i := range codec.Length(x, gaps, gapsMax) {
		gap := &(*gaps)[i]
		codec.Number(x, &gap.From)
		codec.Number(x, &gap.To)
		x.Check(last <= gap.From && gap.From < gap.To)
		last = gap.To
	}
}
