package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// One counter, State.lastToken, issues the tokens of all names, and snapshots include it. Apply
// changes it otherwise only to raise it to a floor: see followFloor.

// newToken returns the token for a session's new hold.
func (s *State) newToken(of api.SessionID, name string) api.Token {
	if s.numbering != nil { // not plain
		return s.numbering.take(of, name)
	}
	return s.nextToken()
}

// nextToken issues a token.
func (s *State) nextToken() api.Token {
	//fault:repeated-token skip
	s.lastToken++ // I3: tokens never repeat and always increase
	return s.lastToken
}

// A fenced resource remembers tokens for longer than any cluster lives. So the leader's entries
// carry a floor that is derived from the nodes' wall clocks, and the counters of tokens and IDs are
// raised to it. A floor never lowers a counter, so a cluster that keeps its disks does not depend
// on the clocks. For the same reason a floor that is too high cannot be taken back.
//
// # Safety
//
// Invariant: a cluster that starts on empty disks, or on old copies of its disks, issues higher
// tokens and IDs than all that it has forgotten.
//
// Assumptions:
//
//   - The floor rises faster than the counters. Enforced by the speed of commands, which are far
//     too slow: see FloorInterval and tokensPerGrant.
//   - Clocks reach the counters only through the leader's median, which needs as many clocks as a
//     quorum has voters. Enforced by [FloorOf], whose result a restore uses ([State.FloorAfter]).
//   - The leader's readings of other clocks are recent. Enforced by
//     cluster/internal/links/peers/stamp.go and cluster/internal/membership/autopilot/clocks.go.
//   - A clock that no other can outvote does not step the floor during a term. Enforced by
//     cluster/token_floor.go.
//   - That median is about right, before and after the loss. Left to the user: "If all disks are
//     lost" in docs/reference/disasters.md.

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

// TimeOfFloor returns the wall-clock time at which the floor reaches a token, or 0 if it starts
// above that.
func TimeOfFloor(t api.Token) api.WallTime {
	if t < floorMin {
		return 0
	}
	return floorStart + api.WallTime(min(t, floorMax)-floorMin)*api.WallTime(FloorInterval)
}

// FloorOf returns the floor by the lower median of the plausible clocks, one for each node. It is 0
// if none is plausible, or if there are fewer clocks than a quorum of that many voters.
//
// With three or more, one wrong clock has no effect. With two, one that is ahead has none, and one
// that is behind only holds the floor back until there is a third. A single clock is trusted.
func FloorOf(clocks []api.WallTime, voters int) api.Token {
	//fault:floor-without-quorum false
	if len(clocks) <= voters/2 {
		return 0
	}
	return FloorAt(medianClock(clocks))
}

// A Gap is a jump of the token counter at which the cluster took over from another history. A token
// or an etcd revision between From and To is from that history.
type Gap struct{ From, To api.Token }

// Gaps returns the first gap and the latest ones, in order. The caller must not modify the slice.
func (c *content) Gaps() []Gap { return c.gaps }

// Floor returns the latest floor that an entry has carried, or 0 if none has. It is the time by the
// cluster's clocks together, in tokens.
func (c *content) Floor() api.Token { return c.floor }

// SuccessorFloor returns a floor that takes another cluster past all tokens and IDs of this state.
func (c *content) SuccessorFloor() api.Token {
	return max(c.lastToken, api.Token(c.lastSession)*tokensPerSession,
		api.Token(c.lastGrant)*tokensPerGrant, api.Token(c.lastWaiter)*tokensPerGrant)
}

// followFloor applies an entry's floor. What it skips was not lost, and a gap for every second
// would soon evict those that matter. Only a state's first floor passes earlier clusters.
func (s *State) followFloor(e *Entry) {
	floor := e.Floor
	if e.TokensOnly {
		s.lastToken = max(s.lastToken, floor)
		return
	}
	s.floor = cmp.Or(floor, s.floor)
	if len(s.gaps) == 0 {
		s.skipHistory(floor)
		return
	}
	s.raiseCounters(floor)
}

// skipHistory raises the counters past a history that might have been lost, and records the gap.
func (s *State) skipHistory(floor api.Token) {
	gap := Gap{From: s.lastToken}
	s.raiseCounters(floor)
	if gap.To = s.lastToken; gap.To == gap.From {
		return
	}
	s.gaps = append(slices.Clone(s.gaps), gap)
	if len(s.gaps) > gapsMax {
		s.gaps = slices.Delete(s.gaps, 1, 2) // the first one covers all earlier clusters
	}
}

// raiseCounters makes all later tokens and IDs higher than those of any cluster that has stayed
// below floor (I3).
func (s *State) raiseCounters(floor api.Token) {
	//fault:floor-spares-sessions skip
	s.lastSession = max(s.lastSession, api.SessionID(floor/tokensPerSession))
	//fault:floor-spares-grants skip
	s.lastGrant = max(s.lastGrant, api.GrantID(floor/tokensPerGrant))
	s.lastWaiter = max(s.lastWaiter, api.WaiterID(floor/tokensPerGrant))
	//fault:floor-ignored skip
	s.lastToken = max(s.lastToken, floor)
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
