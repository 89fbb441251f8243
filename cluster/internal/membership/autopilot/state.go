package autopilot

import (
	"cmp"
	"maps"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// Config is what a State knows from the start.
type Config struct {
	Address string
	Zone    string
	Level   api.Level // the highest feature level that the build supports
	// OldestLevel is the Level of the oldest build that this one runs beside: see outdated.go.
	OldestLevel api.Level
	Goal
	MinReplicas int // at least 1
	// MinIsDefault means that no user has chosen MinReplicas, so a Claim can waive it.
	MinIsDefault bool
	// Interval is the time between two reports to the leader, and between two lookups. All other
	// periods are multiples of it.
	Interval time.Duration
	// BootstrapWait is how long after its start a founder grants nothing: see form.go.
	BootstrapWait time.Duration
	// AwaitBackup makes a cluster that this replica helps to form wait for a restore.
	AwaitBackup bool
	// Alone means that there is no discovery, and so no other replica to wait for.
	Alone bool
	// Unconfirmed means that the data directory might be a copy: see moved.go.
	Unconfirmed bool

	// New reads the rest from the node's record.

	Self member.Ref
	// Seen is a cluster that this data directory has known before the process started.
	Seen member.ClusterID
	// Last is the latest cluster that it has known, even if that has ended or its replica has left.
	Last member.ClusterID
	// Retired is how the previous contents of the data directory were retired.
	Retired member.Retirement
	// Resumed means that the data directory already belonged to a cluster when the process started.
	Resumed bool
	// Awaited is what Awaiting last returned before the process started.
	Awaited member.Ending
	// Endings is the Pilot.Endings of the last replica that has left the data directory.
	Endings []member.Ending
	// Established means that MinReplicas have known of the directory's cluster.
	Established bool
}

// Periods, in intervals.
const (
	// freshFor is how long a report describes its sender. It survives one lost call.
	freshFor = 2
	// settleFor is how long a running cluster needs to reach a newcomer: it looks the newcomer up,
	// finds that an earlier report from that address is no longer fresh, and calls.
	settleFor = 1 + freshFor + 1
	// stableAfter is how long a process must have run before it is given a vote.
	stableAfter = 3
	// deadAfter is how long a member can be silent before it is replaced. It outlasts a few
	// elections, and the restart of a process.
	deadAfter = 7
	// forgetAfter is how long what discovery has said about an address still matters.
	forgetAfter = 30
)

// contactsMax bounds the reports that a replica keeps. It far exceeds the size of any fleet.
const contactsMax = 4096

// A State is one replica's knowledge of its fleet. Times are durations since the replica started,
// and never decrease from one call to the next. It is not safe for concurrent use.
type State struct {
	Config
	now   time.Duration
	awake time.Duration // since when the process has run without a pause
	facts Facts

	leaving      Leaving
	leavingSince time.Duration
	hurriesAt    time.Duration // when LeavingSoon becomes LeavingNow
	leavesBy     time.Duration // its caller's deadline
	aloneSince   time.Duration // since when it has been leaving without a successor
	presentSince time.Duration // a replica that has been heard since then can be a successor
	informant    *contact      // the last other leader, whose successors are this replica's too
	published    []Successor   // see ReplicaReport.Successors
	stopping     bool
	stopped      bool // it no longer waits for a successor
	reached      bool // see ReplicaReport.Reached

	discovery discovery
	contacts  map[string]*contact      // by the address that was called, or that the caller advertises
	called    map[string]time.Duration // when each address was last called

	cluster    member.ClusterID // see ReplicaReport.Cluster
	leader     string           // see ReplicaReport.Leader
	roster     *Roster          // the last one from that cluster's leader, or nil
	rosterAt   time.Duration    // when it came, or never once its sender might no longer lead
	rosterCame time.Duration
	rosterBy   api.Level     // its sender's ReplicaReport.Level
	attachedAt time.Duration // since when it has had a fresh roster
	leaderAt   time.Duration // when this replica last had a leader
	steadyAt   time.Duration // see ReplicaReport.Steady; forever until it has seen or heard of a leader
	unledAt    time.Duration // when it was last without one for longer than an election

	forming forming
	claim   Claim
	term    *term // nil unless this replica leads
	endings []ending
	unknown ending // of any predecessor that no replica knows of
	twin    twin

	returnedAt time.Duration // from the last outage or restart; see successor.go
	// successor has outdated this cluster's sessions, and outlived is the last one that had.
	successor, outlived member.ClusterID
}

// A contact is the last report from an address.
type contact struct {
	ReplicaReport
	at    time.Duration // when it arrived
	since time.Duration // when the first one from this data directory did
	// asked is when the last call that got a reply was made, and promised is what that reply said.
	// The age of a report that arrives as a call is unknown.
	asked    time.Duration
	promised member.Ref
}

// never is a time long before the start.
const never = -1000 * time.Hour

// NewState returns the state of a replica that has just started.
func NewState(c Config) *State {
	s := &State{
		Config: c, cluster: c.Seen, rosterAt: never, steadyAt: forever, returnedAt: never,
		discovery: discovery{at: never, answered: forever, listings: make(map[string]*listing)},
		contacts:  make(map[string]*contact), called: make(map[string]time.Duration),
	}
	s.resume()
	return s
}

// within reports whether t was at most that many intervals ago.
func (s *State) within(t time.Duration, intervals time.Duration) bool {
	return s.now-t <= intervals*s.Interval
}

// Advance records the time, which the other methods use. Call it at least once per interval.
func (s *State) Advance(now time.Duration) {
	paused := now-s.now > freshFor*s.Interval
	s.now = now
	if paused {
		s.Paused()
	}
	//fault:returned-cluster-looks-steady false
	if !s.within(s.leaderAt, steadyFor) {
		s.steadyAt = forever
	}
	if s.isLeaderless() {
		s.returnedAt = now
	}
	s.advanceLeave()
}

// Paused records that the process has not run for a while. What it did not hear proves nothing.
func (s *State) Paused() { s.awake, s.discovery.unbroken = s.now, s.now }

// Update records the node's facts, and draws the conclusions that need no further input.
func (s *State) Update(facts Facts) {
	s.facts = facts
	if facts.Cluster.Known() && !s.hasEnded(facts.Cluster) {
		s.adopt(facts.Cluster)
	}
	if facts.Leader != "" {
		s.leader, s.leaderAt, s.steadyAt = facts.Leader, s.now, min(s.steadyAt, s.now)
		s.reached = true
	}
	s.updateTerm()
	s.updateClaim()
	s.updateProposal()
	s.updateKept()
	s.published = nil
	if s.term != nil || s.leaving != staying {
		s.published = s.successors()
	}
	maps.DeleteFunc(s.contacts, func(_ string, c *contact) bool {
		return !s.within(c.at, listingLag) && c.at < s.presentSince && !s.inConfiguration(c.Ref)
	})
	maps.DeleteFunc(s.called, func(_ string, at time.Duration) bool { return !s.within(at, 1) })
}

// Report returns this replica's report.
func (s *State) Report() ReplicaReport {
	r := ReplicaReport{
		Ref: s.Self, Address: s.Address, Zone: s.Zone, Level: s.Level, Uptime: s.now, Leaving: s.leaving,
		Cluster: s.cluster, Proposing: s.forming.proposing, Promised: s.promised(), Kept: s.kept(),
		Endings: s.knownEndings(), Reached: s.reached, Full: s.facts.Full, Stopping: s.stopping,
		Successors: s.published, Unconfirmed: s.Unconfirmed, Last: s.Last, Steady: s.steady(),
		AwaitBackup: s.AwaitBackup,
	}
	if s.leaving != staying {
		r.LeavingFor = s.now - s.leavingSince
	}
	if !s.cluster.Known() {
		return r
	}
	r.Member, r.Leader, r.Leaderless, r.Unused = s.isMember(), s.leader, !s.hasLeader(), s.isUnused()
	if s.term != nil && s.hasQuorum() {
		r.Roster = s.currentRoster()
	}
	return r
}

// Receive records the report with which another replica has called. Reply with Report.
func (s *State) Receive(r ReplicaReport) {
	s.reached = s.reached || r.Roster != nil && r.Dialed == s.Address
	s.observe(r.Address, r)
}

// ReceiveReply records the reply to a call that was made at the time asked.
func (s *State) ReceiveReply(address string, asked time.Duration, r ReplicaReport) {
	if c := s.observe(address, r); c != nil {
		c.asked, c.promised = asked, r.Promised
		s.noteServingLeader(c)
	}
}

func (s *State) observe(address string, r ReplicaReport) *contact {
	s.checkAlternation(address, &r)
	if l := s.discovery.listings[address]; l != nil {
		l.failure = nil
	}
	for _, e := range r.Endings {
		if s.believes(&r, e) {
			s.End(e)
		}
	}
	s.discount(&r)
	s.learnCluster(&r)
	s.noteSuccessor(&r)
	s.considerPromise(&r)
	c := s.contacts[address]
	switch {
	case c == nil && len(s.contacts) >= contactsMax:
		return nil
	case c == nil || c.Ref != r.Ref:
		c = &contact{asked: never, since: s.now}
		s.contacts[address] = c
	}
	if r.Uptime <= c.Uptime { // a call and a reply can overtake each other
		r.Leaving = max(r.Leaving, c.Leaving)
	}
	c.ReplicaReport, c.at = r, s.now
	if r.Roster != nil && r.Cluster == s.cluster {
		s.informant = c
	}
	return c
}

// learnCluster records what a report says about clusters and their leaders.
//
// A replica that knows of a cluster never forms one, so it must also learn when that cluster ends.
// It therefore takes only the word of the leader, which will tell it, or of a member that is
// staying. Other reports are hints for calls, and prevent forming only while they are recent.
func (s *State) learnCluster(r *ReplicaReport) {
	leads := r.Roster != nil
	vouches := r.Member && !r.Unconfirmed && r.Leaving == staying
	switch {
	case !r.Cluster.Known() || s.facts.Cluster.Known() && s.facts.Cluster != r.Cluster:
		return
	//fault:cluster-not-remembered false
	case !s.cluster.Known() && (leads || vouches):
		s.adopt(r.Cluster)
		s.leader = r.Leader
	case leads && s.isLeaderless():
		s.adopt(r.Cluster)
	}
	//fault:restart-interrupts-the-cluster false
	if r.Cluster == s.cluster && r.Steady > 0 {
		s.steadyAt = min(s.steadyAt, s.now-r.Steady)
	}
	if leads && r.Cluster == s.cluster {
		if s.Attached() == nil {
			s.attachedAt = s.now
		}
		s.leader, s.roster, s.rosterBy = r.Address, r.Roster, r.Level
		s.rosterAt, s.rosterCame, s.leaderAt = s.now, s.now, s.now
		//fault:next-leader-skips-the-wait skip
		s.unknown.quietUntil = s.now + r.Roster.Quiet
		//fault:leader-does-not-refute-the-claim skip
		s.refuteLoss()
	} else if r.Address == s.leader {
		s.rosterAt = never
	}
}

// CallFailed records why a call got no reply.
func (s *State) CallFailed(address string, err error) {
	if address == s.leader {
		s.rosterAt = never
	}
	if l := s.discovery.listings[address]; l != nil {
		l.failure = err
	}
}

// adopt makes a cluster this replica's. The zero ID means none.
func (s *State) adopt(cluster member.ClusterID) {
	if s.cluster == cluster {
		return
	}
	s.cluster, s.Last = cluster, cmp.Or(cluster, s.Last)
	s.leader = ""
	s.roster = nil
	s.rosterAt, s.leaderAt, s.steadyAt = never, s.now, forever
	s.forming, s.successor = forming{}, member.ClusterID{}
	clear(s.called)
}

// Cluster returns the cluster that this replica knows of, or zero.
func (s *State) Cluster() member.ClusterID { return s.cluster }

// Attached returns the leader's roster if it is fresh, and otherwise nil.
func (s *State) Attached() *Roster {
	if s.term != nil {
		return s.term.roster
	}
	if !s.within(s.rosterAt, freshFor) {
		return nil
	}
	return s.roster
}

func countVoters(members []Replica) (n int) {
	for i := range members {
		if members[i].Voter {
			n++
		}
	}
	return n
}

// SeemsRemoved reports whether this replica takes itself for a member, but the leader does not.
//
// So does one with part of the log, if the leader that was adding it has lost its leadership, and
// with it that change. The replica would be neither a member nor a spare.
func (s *State) SeemsRemoved() bool {
	roster := s.Attached()
	halfAdded := s.facts.LastIndex > 0 && s.leaving == staying
	if roster == nil || !s.isMember() && !halfAdded || s.facts.Leader != "" {
		return false
	}
	_, found := find(roster.Members, s.Self)
	return !found
}

func (s *State) hasLeader() bool { return s.facts.Leader != "" || s.Attached() != nil }

// isLeaderless reports whether this replica has been without a leader for so long that it should
// join any cluster that has one.
func (s *State) isLeaderless() bool { return s.cluster.Known() && !s.within(s.leaderAt, deadAfter) }

func (s *State) isMember() bool { return s.inConfiguration(s.Self) }

func (s *State) isVoter() bool {
	own, _ := find(s.facts.Members, s.Self)
	return own.Voter
}

func (s *State) inConfiguration(who member.Ref) bool {
	_, found := find(s.facts.Members, who)
	return found
}

// members returns the last configuration that this replica knows.
func (s *State) members() []Replica {
	if s.isMember() || s.roster == nil {
		return s.facts.Members
	}
	return s.roster.Members
}
