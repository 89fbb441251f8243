package autopilot

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/transport"
)

func newNewcomer() *State {
	return NewState(Config{Self: ref("a"), Address: "a", Interval: time.Second})
}

// A replica that finds no cluster holds up a deployment for a bounded time, which allows for
// caches.
func TestReadyWithoutACluster(t *testing.T) {
	for want, listed := range map[time.Duration][]string{lookFor + 1: {"a", "b"}, listingLag + 1: {"b"}} {
		s := newNewcomer()
		for s.Unready() != "" && s.now < time.Hour {
			s.pass(time.Second, listed...)
			s.CallFailed("b", syscall.ECONNREFUSED)
		}
		if s.now != want*time.Second {
			t.Errorf("with %v listed, it is ready after %v, want %d s", listed, s.now, want)
		}
	}
}

//fault:rejected-replica-is-ready
func TestRejectedReplicaIsNeverReady(t *testing.T) {
	for _, rejection := range []error{&pki.Problem{Err: certs.ErrFleetKey}, transport.ErrKey, api.ErrFormat} {
		s := newNewcomer()
		s.pass(time.Second, "a", "b")
		s.CallFailed("b", fmt.Errorf("dial: %w", rejection))
		s.pass(time.Hour, "a", "b")
		if got := s.Unready(); !strings.Contains(got, rejection.Error()) {
			t.Errorf("got %q, want the rejection: %v", got, rejection)
		}
	}
}

// Next to a working cluster, a replica is ready when it is sound, whatever else discovery lists.
func TestReadyOnceReached(t *testing.T) {
	s := newNewcomer()
	s.pass(time.Minute, "a", "b", "wrong key")
	s.CallFailed("wrong key", transport.ErrKey)
	leader := ReplicaReport{Ref: ref("b"), Address: "b", Cluster: member.NewClusterID(time.Now()), Roster: new(Roster)}
	s.ReceiveReply("b", s.now, leader)
	require.Contains(t, s.Unready(), "has not reached it", "a reply makes the replica ready")
	leader.Dialed = "another of its addresses"
	s.Receive(leader)
	require.NotEmpty(t, s.Unready(), "a call at an address that it does not advertise makes the replica ready")
	leader.Dialed = "a"
	s.Receive(leader)
	require.Empty(t, s.Unready(), "a sound replica is not ready")
	s.pass(time.Minute, "a", "b", "wrong key")
	require.Nil(t, s.OwnProblems(), "without a leader, it blames itself for the other replica's key")
}

// Forced deletions can end a cluster just after its replacements have joined.
func TestReadyAfterTheLeaderIsLost(t *testing.T) {
	s := newNewcomer()
	s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Dialed: "a", Cluster: oldest, Roster: new(Roster)})
	s.pass((stableAfter+1)*time.Second, "b")
	require.Empty(t, s.Unready(), "a sound replica holds up its deployment")
}

// While DNS is down, a deployment must not replace old replicas with ones that cannot find them.
//
//fault:failed-lookup-is-an-answer
func TestOnlyAnswersEndTheSearch(t *testing.T) {
	s := newNewcomer()
	readyAfter := func(intervals int, err error) bool {
		for range intervals {
			s.Advance(s.now + s.Interval)
			s.Listed(s.now, nil, err)
		}
		return s.Unready() == ""
	}
	require.False(t, readyAfter(10*listingLag, &net.DNSError{IsTimeout: true}), "it is ready without an answer")
	require.False(t, readyAfter(listingLag, &net.DNSError{IsNotFound: true}), "the failures have started its timer")
	require.True(t, readyAfter(1, &net.DNSError{IsNotFound: true}), `"no such name" is not an answer`)
}

// The old replicas find a release with a wrong Join, which could not find the next one.
//
//fault:wrong-peers-roll-out
func TestWrongDiscoveryStallsARollout(t *testing.T) {
	for listed, want := range map[string]bool{"": false, "stranger": false, "a": true, "name-of-b": true} {
		s := newNewcomer()
		leader := ReplicaReport{Ref: ref("b"), Address: "b", Dialed: "a", Cluster: oldest, Roster: new(Roster)}
		for range 2 * listingLag {
			s.Receive(leader)
			s.pass(time.Second, strings.Fields(listed)...)
			if slices.Contains(s.Calls(rand.IntN), "name-of-b") {
				s.ReceiveReply("name-of-b", s.now, leader)
			}
		}
		if why := s.Unready(); (why == "") != want || s.NeedsLookups() == want {
			t.Errorf("with %q listed: got %q; want readiness, and no more lookups: %v", listed, why, want)
		}
	}
}

func TestMemberRestartsWithoutDNS(t *testing.T) {
	for err, want := range map[*net.DNSError]bool{{IsTimeout: true}: true, {IsNotFound: true}: false} {
		s := NewState(Config{Self: ref("a"), Address: "a", Interval: time.Second, Resumed: true})
		s.pass(time.Minute)
		s.Listed(s.now, nil, err)
		s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Dialed: "a", Cluster: oldest, Roster: new(Roster)})
		if why := s.Unready(); (why == "") != want {
			t.Errorf("after %#v: got %q; want readiness: %v", err, why, want)
		}
	}
}

// A resolver can take a minute to give up on name servers that are silent.
func TestMemberRestartsDuringALookup(t *testing.T) {
	s := NewState(Config{Self: ref("a"), Address: "a", Interval: time.Second, Resumed: true})
	for range listedFor + 1 {
		s.Advance(s.now + s.Interval)
	}
	s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Dialed: "a", Cluster: oldest, Roster: new(Roster)})
	require.Empty(t, s.Unready())
}

// Right after a restart, the leader's roster still describes the previous process.
//
//fault:previous-process-makes-ready
func TestRestartedMemberMustBeReached(t *testing.T) {
	s := NewState(Config{Self: ref("a"), Address: "a", Interval: time.Second, Resumed: true})
	s.pass(time.Second, "a", "b")
	roster := &Roster{Members: []Replica{{Ref: s.Self, Voter: true, Alive: true}}}
	s.ReceiveReply("b", s.now, ReplicaReport{Ref: ref("b"), Address: "b", Cluster: oldest, Roster: roster})
	require.NotEmpty(t, s.Unready(), "it is ready at an address that no leader has reached")
	s.Update(Facts{Cluster: oldest, Leader: "b"})
	require.Empty(t, s.Unready(), "a follower is not ready")
}

// It has received a snapshot, but not the entry that adds it, which the next leader lacks too.
func TestHalfAddedReplicaStartsOver(t *testing.T) {
	s := newNewcomer()
	s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Dialed: "a", Cluster: oldest, Roster: new(Roster)})
	require.False(t, s.SeemsRemoved(), "a spare")
	s.facts = Facts{LastIndex: 100, Leader: "b"}
	require.False(t, s.SeemsRemoved(), "a replica that is being added")
	s.facts.Leader = ""
	require.True(t, s.SeemsRemoved())
}
