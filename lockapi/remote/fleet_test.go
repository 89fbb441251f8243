package remote

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit/bubble"
)

//fault:joins-another-fleet
//fault:joins-beside-the-old-cluster
//fault:joins-on-old-failures
func TestMembershipsOfANewFleet(t *testing.T) { bubble.Test(t, testMembershipsOfANewFleet) }

func testMembershipsOfANewFleet(t *testing.T) {
	type dial struct {
		address string
		found   membership
	}
	own, next, dead := membership{"old", "billing"}, membership{"new", "billing"}, membership{}
	stranger := membership{"strange", "shipping"}
	plan := dialPlan{configured: []string{"a", "b", "c"}, learned: []string{"m"}}
	for want, dials := range map[string][]dial{
		"new: <nil>":                        {{"a", next}, {"m", stranger}, {"b", dead}, {"c", dead}},
		"new: b belongs to cluster strange": {{"a", next}, {"b", stranger}, {"c", next}, {"m", dead}},
		"new: c belongs to cluster old":     {{"a", next}, {"b", next}, {"c", own}, {"m", dead}},
		"new: m belongs to cluster old":     {{"a", next}, {"b", next}, {"c", next}, {"m", own}},
		"new: m has yet to respond":         {{"m", dead}, {"a", next}, {"b", next}, {"c", next}},
		"new: b has yet to respond":         {{"a", next}, {"b", dead}, {"c", next}, {"m", next}},
		"none":                              {{"a", stranger}, {"b", stranger}, {"c", stranger}, {"m", next}},
	} {
		var found memberships
		for _, d := range dials {
			found.record(d.address, d.found, own, plan)
			time.Sleep(settleTime / 2) // so the dial that follows the successor's is too early to fail
		}
		got := "none"
		if cluster := found.successor(own, plan); cluster != "" {
			got = fmt.Sprint(cluster, ": ", found.obstacle(next, plan))
		}
		assert.Contains(t, got, want)
	}
}

// A member that is never dialed would never respond, and keep the client out for good.
func TestEndpointsOnlyAwaitsNoMember(t *testing.T) {
	book := newAddressBook([]string{"proxy:1"})
	book.members = []string{"member:1"}
	assert.Equal(t, book.members, (&Backend{book: book}).dialPlan().learned)
	assert.Empty(t, (&Backend{book: book, options: Options{EndpointsOnly: true}}).dialPlan().learned)
}
