package autopilot

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

//fault:balanced-address-is-own
func TestBalancerIsReported(t *testing.T) {
	s := newNewcomer()
	s.pass(time.Second, "service")
	s.ReachedSelf("service", Foreign)
	s.pass(10*time.Second, "service")
	_, forms := s.MayForm()
	require.False(t, forms, "a replica forms a cluster behind a balancer")
	require.Contains(t, s.Waiting(), "clusterIP: None", "want advice on the Service")

	s.pass(time.Minute, "a")
	_, forms = s.MayForm()
	require.True(t, forms, "the replica does not recover with discovery: "+s.Waiting())
}

func TestSuccessorIsNoAlternation(t *testing.T) {
	for uptime, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		s := newNewcomer()
		s.Receive(ReplicaReport{Ref: ref("old"), Address: "b", Uptime: time.Hour})
		s.Receive(ReplicaReport{Ref: ref("new"), Address: "b", Uptime: uptime})
		s.Receive(ReplicaReport{Ref: ref("old"), Address: "b", Uptime: time.Hour})
		if got := s.sharing() != ""; got != want {
			t.Errorf("next to a replica that has run for %v, the address is shared: %v, want %v", uptime, got, want)
		}
	}
}

// A replica that a cache does not list yet must not send its operator after a setting.
func TestAdviceWaitsForCaches(t *testing.T) {
	s := newNewcomer()
	for _, want := range []string{"DNS cache", "check that the name"} {
		s.pass(30*time.Second, "b")
		require.Contains(t, s.Waiting(), want)
	}
}

// The node can correct a guessed address only by the names that it is asked to resolve.
func TestUnreachedReplicaResolvesNames(t *testing.T) {
	_, r := soleVoter(t)
	r.pilot.options.Locate = func(_ context.Context, names []string) map[string]Ownership {
		require.Equal(t, r.reached, len(names) == 0, "want names resolved exactly while the replica is unreached")
		return nil
	}
	for _, r.reached = range []bool{true, false} {
		r.pilot.locate(t.Context(), []string{"host:7600"})
	}
}
