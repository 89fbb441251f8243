package diagnose

import (
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
)

func TestSlowNetwork(t *testing.T) {
	far := admin.Link{RoundTrip: 70 * time.Millisecond}
	for _, c := range []struct {
		leader string
		toA    admin.Link
		want   string
	}{
		{"a", admin.Link{RoundTrip: 9 * time.Millisecond, Loss: 0.01}, ""},
		{"b", far, ""},
		{"a", far, "distant leader: a round trip to a quorum takes 70ms, compared with 0s from b"},
		{"b", admin.Link{Loss: 0.1},
			"packet loss: round trips wait for a retransmission, 10% between a and b, 10% between a and c"},
	} {
		voter := func(id string, links map[string]admin.Link) Member {
			return Member{admin.NodeStatus{ID: id, Voter: true}, admin.NodeHealth{Responded: true, Links: links}}
		}
		s := Survey{status: admin.Status{Leader: c.leader}, members: []Member{
			voter("a", map[string]admin.Link{"b": c.toA, "c": c.toA}),
			voter("b", map[string]admin.Link{"a": c.toA, "c": {}}),
			voter("c", map[string]admin.Link{"a": c.toA, "b": {}}),
		}}
		got := ""
		for _, f := range s.Findings() {
			got += f.Problem
		}
		if got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// A voter's links are a map, so their order differs in each call.
func TestQuorumRoundTripInAnyOrder(t *testing.T) {
	s := Survey{members: slices.Repeat([]Member{{NodeStatus: admin.NodeStatus{Voter: true}}}, 5)}
	for _, trips := range kit.Permutations[time.Duration](1, 2, 3, 4) {
		m := Member{Health: admin.NodeHealth{Links: map[string]admin.Link{
			"b": {RoundTrip: trips[0]}, "c": {RoundTrip: trips[1]},
			"d": {RoundTrip: trips[2]}, "e": {RoundTrip: trips[3]},
		}}}
		if got, known := s.quorumRoundTrip(&m); got != 2 || !known {
			t.Errorf("round trips %v: got %v, %t; want the second shortest", trips, got, known)
		}
	}
}
