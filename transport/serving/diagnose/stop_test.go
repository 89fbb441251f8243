package diagnose

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// soundVoters returns an examination of healthy voters, one for each letter of ids.
func soundVoters(ids string) *Survey {
	s := &Survey{examined: true, status: admin.Status{Node: "a", Leader: "a"}}
	voters := strings.Split(ids, "")
	for _, id := range voters {
		node := admin.NodeStatus{ID: id, Voter: true, Alive: true}
		health := admin.NodeHealth{Responded: true, Voters: voters, LinkChecks: map[string]admin.LinkCheck{}}
		for _, other := range voters {
			if other != id {
				health.LinkChecks[other] = admin.LinkCheck{}
			}
		}
		s.status.Nodes = append(s.status.Nodes, node)
		s.members = append(s.members, Member{node, health})
	}
	return s
}

// breakLinks breaks links such as "bc", in that direction.
func breakLinks(fault admin.LinkFault, links ...string) func(*Survey) {
	return func(s *Survey) {
		for _, l := range links {
			s.Health(l[:1]).LinkChecks[l[1:]] = admin.LinkCheck{Fault: fault, Error: "E"}
		}
	}
}

func TestOKToStop(t *testing.T) {
	ofB := func(change func(*Member)) func(*Survey) { return func(s *Survey) { change(&s.members[1]) } }
	down := ofB(func(m *Member) { m.Health = admin.NodeHealth{} })
	for _, c := range []struct {
		voters  string
		happens func(*Survey)
		allowed string // the members that may stop
		whyNotA string
	}{
		{"abc", func(*Survey) {}, "abc", ""},
		{"a", func(*Survey) {}, "", "fewer than three"},
		{"ab", func(*Survey) {}, "", "fewer than three"},
		{"a", func(s *Survey) { s.members = append(s.members, Member{NodeStatus: admin.NodeStatus{ID: "x"}}) },
			"x", "fewer than three"},
		{"abc", down, "b", "b: no response"},
		{"abcd", down, "b", "b: no response"},
		{"abcde", down, "abcde", ""},
		{"abc", ofB(func(m *Member) { m.Health.Unready = "catching up" }), "b", "b: catching up"},
		{"abc", ofB(func(m *Member) { m.Health.Unreliable = "too slow" }), "b", "b: too slow"},
		{"abc", ofB(func(m *Member) { m.Health.Leaving = true }), "b", "leaving"},
		{"abc", ofB(func(m *Member) { m.Leaving = true }), "b", "leaving"},
		{"abc", ofB(func(m *Member) { m.Health.Condition.Disk = "full" }), "b", "b: full"},
		{"abc", ofB(func(m *Member) { m.Health.Waiting = "a certificate expires soon" }), "abc", ""},
		{"abc", ofB(func(m *Member) { m.Health.Voters = []string{"a", "b", "c", "d"} }), "b", "other voters"},
		{"abc", ofB(func(m *Member) { m.Health.Voters = []string{"a", "b", "d"} }), "b", "other voters"},
		{"abc", ofB(func(m *Member) { delete(m.Health.LinkChecks, "c") }), "b", "other voters"},
		{"abc", ofB(func(m *Member) { m.Health.ChangesMembers = true }), "", "membership change"},
		{"abc", breakLinks(admin.LinkConnect, "bc"), "bc", "b cannot connect to c (E)"},
		{"abc", breakLinks(admin.LinkLarge, "cb"), "bc", "MTU"},
		{"abcde", breakLinks(admin.LinkConnect, "bc", "bd", "eb"), "abcde", ""},
		{"abcde", breakLinks(admin.LinkConnect, "bc", "de"), "bcde", "d cannot connect to e"},
	} {
		s := soundVoters(c.voters)
		c.happens(s)
		allowed := ""
		for _, m := range s.members {
			verdict, err := s.OKToStop(m.ID)
			require.NoError(t, err)
			if verdict.OK {
				allowed += m.ID
			}
		}
		assert.Equal(t, c.allowed, allowed, "%+v", c)
		assert.Contains(t, strings.Join(s.reasonsToKeep("a"), "\n"), c.whyNotA)
	}
}

func TestNoVerdictWithoutEvidence(t *testing.T) {
	s := soundVoters("abc")
	_, err := s.OKToStop("x")
	assert.ErrorIs(t, err, backend.ErrInvalid)
	s.examined = false
	_, err = s.OKToStop("a")
	assert.ErrorIs(t, err, backend.ErrUnavailable)
}

func TestAPairIsReportedOnceWithItsBestCause(t *testing.T) {
	s := soundVoters("abc")
	breakLinks(admin.LinkConnect, "bc")(s)
	breakLinks(admin.LinkTLS, "cb")(s)
	all := s.Findings()
	require.Len(t, all, 1)
	assert.Equal(t, "c cannot connect to b with TLS (E); if a stops, the cluster loses quorum", all[0].Problem)
	assert.Contains(t, all[0].Remedy, "CA")
}

func TestUnreadyNodeIsAFinding(t *testing.T) {
	s := soundVoters("abc")
	s.members[1].Health.Unready = "catching up"
	require.Len(t, s.Findings(), 1)
	assert.Equal(t, "b: catching up", s.Findings()[0].Summary())
}

// A caller never gets an examination that began before its call, but shares the next.
func TestExaminationsAreFreshAndShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := make(chan time.Time, 10)
		m := NewMonitor(Node{
			Status: func(context.Context) (admin.Status, error) { return admin.Status{}, nil },
			Examine: func(ctx context.Context) []admin.NodeHealth {
				began <- time.Now()
				<-ctx.Done()
				return nil
			},
		}, contain.New(nil))
		go m.Examine()
		first := <-began
		go m.Examine()
		m.Examine()
		assert.Equal(t, examineIntervalMin, (<-began).Sub(first))
		assert.Empty(t, began)
	})
}
