package autopilot

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
)

// A Goal is the shape that the planner gives a cluster if there are enough replicas.
type Goal struct {
	Voters   int // odd
	Standbys int
}

// votersTolerant is the smallest number of voters that tolerates a failure.
const votersTolerant = 3

// End is the action by which the last voter ends its cluster.
const End planner.Action = "end"

// A fleet is the planner's input.
type fleet struct {
	Goal
	replicas []Replica
	// incomplete means that there might be replicas that have not reported to this leader yet.
	incomplete bool
	// hasSuccessor means that the leader has a Successor.
	hasSuccessor bool
}

// next returns the next step toward the goal, if there is one now. It keeps A2 and A3. A leaving
// leader finds the missing voters before it transfers, because its successor knows no spares yet.
func (f *fleet) next() (_ planner.Step, ok bool) {
	for _, try := range []func() (planner.Step, bool){
		f.promote, f.recruit, f.finishChange, f.transfer, f.retireVoter, f.removeStandby, f.addStandby,
	} {
		if step, ok := try(); ok {
			return step, true
		}
	}
	return planner.Step{}, false
}

func isVoter(r Replica) bool   { return r.Voter }
func isStandby(r Replica) bool { return !r.Voter && !r.Spare }

// remains reports whether the planner can count on a replica.
func remains(r Replica) bool { return r.Leaving == staying && !r.Dead && r.Unsound == "" }

func keepsVote(r Replica) bool { return r.Voter && remains(r) }

// isCandidate reports whether a replica could become a voter, given time.
func isCandidate(r Replica) bool { return !r.Voter && remains(r) && r.Eligible }

func isCaughtUp(r Replica) bool { return isCandidate(r) && !r.Spare && r.Alive && r.CaughtUp }

// isReady reports whether a replica could become a voter now.
func isReady(r Replica) bool { return isCaughtUp(r) && r.Stable }

func (f *fleet) count(is func(Replica) bool) (n int) {
	for _, r := range f.replicas {
		if is(r) {
			n++
		}
	}
	return n
}

// target returns the number of voters that is possible with the given candidates. It is odd, or 0,
// because one more voter would tolerate no more failures.
//
// Dead and unsound voters count up to three (A3): they might recover. Beyond that they do not,
// because five voters of which two are dead tolerate no failure, and the three alone one.
func (f *fleet) target(candidate func(Replica) bool) int {
	n := f.count(candidate) + f.count(keepsVote)
	ailing := f.count(func(r Replica) bool { return r.Voter && r.Leaving == staying && !remains(r) })
	//fault:silence-shrinks-voters skip
	n = max(n, min(n+ailing, votersTolerant))
	n = min(n, f.Voters)
	if n%2 == 0 {
		return max(0, n-1)
	}
	return n
}

// limit returns the number of voters to keep. A leaving voter waits for candidates that are not
// ready yet, until it runs out of time.
func (f *fleet) limit() int {
	limit := f.target(isCandidate)
	switch {
	case f.isHurried():
		limit = max(f.target(isReady), min(1, limit))
	case f.incomplete:
		limit = f.Voters
	}
	if f.isExposed() {
		return min(limit, 2*f.count(keepsVote)-1)
	}
	return limit
}

// isExposed reports whether the quorum depends on voters that might be killed soon, although others
// remain. A replica is not told how long it has: a forced deletion in Kubernetes leaves it 2 s.
func (f *fleet) isExposed() bool {
	kept := f.count(keepsVote)
	overdue := f.count(func(r Replica) bool { return r.Voter && r.Overdue })
	//fault:leavers-keep-quorum false
	return overdue > 0 && kept > 0 && 2*kept <= f.count(isVoter)
}

func (f *fleet) isHurried() bool {
	return f.count(func(r Replica) bool { return r.Voter && r.Leaving == LeavingNow }) > 0
}

// promote gives a vote to a standby, if a voter is missing or if that spreads the voters over more
// zones. The cluster then has at most one voter too many.
func (f *fleet) promote() (_ planner.Step, ok bool) {
	ready := isReady
	if f.isHurried() && f.count(keepsVote) == 0 { // a process that might crash is better than none
		ready = isCaughtUp
	}
	best, found := f.leastCrowded(ready, keepsVote)
	voters := f.count(isVoter)
	if !found || voters > f.Voters {
		return planner.Step{}, false
	}
	if f.count(keepsVote) < f.target(ready) || voters == f.limit() && f.isSettled() && f.spreads(best) {
		return f.checked(planner.Promote, best)
	}
	return planner.Step{}, false
}

// finishChange is retireVoter for four or six voters, ahead of a transfer. A demotion takes one
// entry. A transfer takes an election, during which killing two leaving voters of four would cost
// the quorum. From an odd number the transfer is first, because one voter fewer tolerates less.
func (f *fleet) finishChange() (_ planner.Step, ok bool) {
	if !isChanging(f.replicas) || f.count(isVoter) < votersTolerant {
		return planner.Step{}, false
	}
	return f.retireVoter()
}

// retireVoter takes the vote from a voter that is not needed, or ends a cluster that no replica
// could continue (A6).
func (f *fleet) retireVoter() (_ planner.Step, ok bool) {
	voters, limit := f.sorted(isVoter, f.compareDispensable), f.limit()
	for _, r := range voters {
		switch {
		case r.Dead && f.isSuperseded(r): // its successor cannot join while the ID is taken
			return f.checked(planner.Remove, r)
		case len(voters) <= limit || remains(r) && f.count(keepsVote) <= limit:
			continue
		case remains(r) && f.incomplete: // the one that is leaving might not have said so yet
			continue
		case len(voters) == 1:
			//fault:last-copy-is-given-up false
			if f.hasSuccessor {
				continue
			}
			return stepFor(End, r), true
		case r.Leader || r.Alive && f.awaitsVerdict():
			continue
		}
		action := planner.Demote
		if f.givesUp(r) {
			action = planner.Remove
		}
		if step, ok := f.checked(action, r); ok {
			return step, true
		}
	}
	return planner.Step{}, false
}

// givesUp reports whether a member is to be removed as dead, which makes it delete its log. While
// no voter stays, that might soon be the last one.
func (f *fleet) givesUp(r Replica) bool {
	//fault:stalled-successor-loses-its-log r.Leaving != staying -> true
	return r.Dead && (r.Leaving != staying || f.count(keepsVote) > 0 || f.isSuperseded(r))
}

// awaitsVerdict reports whether a voter is silent, but not yet dead. A live voter then keeps its
// vote: four voters of which one is silent tolerate no failure, and the five did. From an even
// number, nothing is lost.
func (f *fleet) awaitsVerdict() bool {
	silent := f.count(func(r Replica) bool { return r.Voter && !r.Alive && !r.Dead })
	//fault:live-voter-demoted-first false
	return silent > 0 && !isChanging(f.replicas) && !f.isHurried() && !f.isExposed()
}

// compareDispensable orders voters by which should lose its vote first.
func (f *fleet) compareDispensable(a, b Replica) int {
	class := func(r Replica) int {
		switch {
		case r.Dead:
			return 0
		case r.Leaving != staying:
			return 1
		case r.Unsound != "":
			return 2
		case !r.Alive:
			return 3
		}
		return 4
	}
	return cmp.Or(
		cmp.Compare(class(a), class(b)),
		cmp.Compare(b.LeavingFor, a.LeavingFor),
		cmp.Compare(f.crowd(b, keepsVote), f.crowd(a, keepsVote)),
		compareBool(a.Leader, b.Leader),
		cmp.Compare(a.Uptime, b.Uptime),
	)
}

// transfer moves leadership from a leaving replica to a well-placed voter that remains. Ties go to
// the one whose age differs most from the leader's. A rollout stops replicas by age, in either
// direction, so it has already replaced that voter, or reaches it last.
func (f *fleet) transfer() (_ planner.Step, ok bool) {
	if f.count(func(r Replica) bool { return r.Leader && remains(r) }) > 0 {
		return planner.Step{}, false
	}
	var leader Replica
	if i := slices.IndexFunc(f.replicas, func(r Replica) bool { return r.Leader }); i >= 0 {
		leader = f.replicas[i]
	}
	ageGap := func(r Replica) time.Duration { return (r.Uptime - leader.Uptime).Abs() }
	successors := f.sorted(
		func(r Replica) bool { return keepsVote(r) && r.Alive && r.CaughtUp && r.Eligible },
		func(a, b Replica) int {
			return cmp.Or(compareBool(b.Stable, a.Stable), cmp.Compare(a.Rank, b.Rank), cmp.Compare(ageGap(b), ageGap(a)))
		},
	)
	if len(successors) == 0 {
		return planner.Step{}, false
	}
	return stepFor(planner.Transfer, successors[0]), true
}

// removeStandby removes a standby that is dead, or one too many. A leaving one stays a member while
// it runs, so that it can serve its clients until they have moved.
func (f *fleet) removeStandby() (_ planner.Step, ok bool) {
	for _, r := range f.replicas {
		if isStandby(r) && f.givesUp(r) {
			return stepFor(planner.Remove, r), true
		}
	}
	standbys := f.sorted(func(r Replica) bool { return isStandby(r) && remains(r) }, func(a, b Replica) int {
		return cmp.Or(cmp.Compare(f.crowd(b, hasLog), f.crowd(a, hasLog)), cmp.Compare(a.Uptime, b.Uptime))
	})
	// A standby that is not ready might have been added for its zone.
	unready := slices.ContainsFunc(standbys, func(r Replica) bool { return !isReady(r) })
	if len(standbys) <= f.standbysWanted() || unready || !f.isSettled() {
		return planner.Step{}, false
	}
	return stepFor(planner.Remove, standbys[0]), true
}

// recruit gives the log to a stable spare whose vote is needed.
func (f *fleet) recruit() (_ planner.Step, ok bool) {
	stable := func(r Replica) bool { return isCandidate(r) && r.Stable }
	coming := f.count(keepsVote) + f.count(func(r Replica) bool { return stable(r) && !r.Spare })
	if coming >= f.target(stable) {
		return planner.Step{}, false
	}
	return f.addStandbyIf(func(best Replica) bool { return best.Stable })
}

// addStandby gives the log to a spare, if a standby is missing or if the spare's zone needs a
// voter.
func (f *fleet) addStandby() (_ planner.Step, ok bool) {
	standby := func(r Replica) bool { return isStandby(r) && isCandidate(r) }
	return f.addStandbyIf(func(best Replica) bool {
		missing := f.count(standby) < f.standbysWanted()
		return missing || f.isSettled() && best.Stable && f.spreads(best) && f.crowd(best, standby) == 0
	})
}

// addStandbyIf gives the log to the best spare, if that is wanted.
func (f *fleet) addStandbyIf(wanted func(best Replica) bool) (_ planner.Step, ok bool) {
	best, found := f.leastCrowded(func(r Replica) bool { return r.Spare && isCandidate(r) && !f.isTaken(r) }, hasLog)
	if !found || f.count(func(r Replica) bool { return !r.Spare }) >= member.Max || !wanted(best) {
		return planner.Step{}, false
	}
	step := stepFor(planner.Join, best)
	step.Address = best.Address
	return step, true
}

// standbysWanted includes the standbys that are about to be promoted.
func (f *fleet) standbysWanted() int {
	return f.Standbys + max(0, f.target(isCandidate)-f.count(keepsVote))
}

func hasLog(r Replica) bool { return !r.Spare && remains(r) }

// isSettled reports whether every voter is alive and remains.
func (f *fleet) isSettled() bool {
	return f.count(func(r Replica) bool { return r.Voter && (!remains(r) || !r.Alive) }) == 0
}

// isTaken reports whether a member has a spare's ID, or is alive at its address.
func (f *fleet) isTaken(spare Replica) bool {
	return slices.ContainsFunc(f.replicas, func(r Replica) bool {
		return !r.Spare && (r.ID == spare.ID || r.Alive && r.Address == spare.Address)
	})
}

// isSuperseded reports whether a member has come back with an empty data directory.
func (f *fleet) isSuperseded(m Replica) bool {
	return f.count(func(r Replica) bool { return r.Spare && isCandidate(r) && r.ID == m.ID }) > 0
}

// crowd returns how many of the given replicas are in r's zone.
func (f *fleet) crowd(r Replica, among func(Replica) bool) int {
	return f.count(func(other Replica) bool { return other.Zone == r.Zone && among(other) })
}

// spreads reports whether giving r the vote of a replica in another zone would even out the zones.
func (f *fleet) spreads(r Replica) bool {
	own := f.crowd(r, keepsVote)
	return slices.ContainsFunc(f.replicas, func(v Replica) bool { return v.Voter && f.crowd(v, keepsVote) > own+1 })
}

// leastCrowded returns the stable candidate whose zone has the fewest of the given replicas, and
// then the fewest voters. Ties go to the one that has run longest.
func (f *fleet) leastCrowded(candidate, among func(Replica) bool) (_ Replica, found bool) {
	voters, others := make(map[string]int), make(map[string]int)
	for _, r := range f.replicas {
		if keepsVote(r) {
			voters[r.Zone]++
		}
		if among(r) {
			others[r.Zone]++
		}
	}
	all := f.sorted(candidate, func(a, b Replica) int {
		return cmp.Or(
			compareBool(b.Stable, a.Stable),
			cmp.Compare(others[a.Zone], others[b.Zone]),
			cmp.Compare(voters[a.Zone], voters[b.Zone]),
			cmp.Compare(b.Uptime, a.Uptime),
		)
	})
	if len(all) == 0 {
		return Replica{}, false
	}
	return all[0], true
}

// sorted returns the replicas that match. Their IDs break ties.
func (f *fleet) sorted(is func(Replica) bool, compare func(a, b Replica) int) (all []Replica) {
	for _, r := range f.replicas {
		if is(r) {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b Replica) int { return cmp.Or(compare(a, b), cmp.Compare(a.ID, b.ID)) })
	return all
}

// checked returns a step that changes the voters, unless it would lose quorum (A2).
func (f *fleet) checked(action planner.Action, r Replica) (_ planner.Step, ok bool) {
	var members planner.Nodes
	for _, m := range f.replicas {
		if !m.Spare {
			members = append(members, planner.Node{Ref: m.Ref, Voter: m.Voter, Alive: stores(m), Leader: m.Leader})
		}
	}
	step := stepFor(action, r)
	//fault:step-loses-quorum false
	if step.Check(members) != nil {
		return step, false
	}
	return step, true
}

func stepFor(action planner.Action, r Replica) planner.Step {
	return planner.Step{Action: action, ID: r.ID, Instance: r.Instance}
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
