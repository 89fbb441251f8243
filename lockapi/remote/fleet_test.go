package remote

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

//fault:joins-another-fleet
//fault:joins-without-all-endpoints
//fault:joins-on-old-failures
func TestMembershipsOfANewFleet(t *testing.T) {
	type dial struct {
		address string
		found   membership
	}
	own, next, dead := membership{"old", "billing"}, membership{"new", "billing"}, membership{}
	stranger := membership{"strange", "shipping"}
	plan := dialPlan{endpoints: []string{"name", "c"}, addresses: [][]string{{"a", "b"}, {"c"}}, learned: []string{"m"}}
	for want, dials := range map[string][]dial{
		"new: <nil>":                        {{"a", next}, {"b", dead}, {"c", next}, {"m", stranger}},
		"new: b belongs to cluster strange": {{"a", next}, {"b", stranger}, {"c", next}, {"m", dead}},
		"new: m belongs to cluster old":     {{"a", next}, {"b", next}, {"c", next}, {"m", own}},
		"new: the endpoint c does not lead": {{"a", next}, {"b", next}, {"c", dead}, {"m", next}},
		"new: m has yet to respond":         {{"m", dead}, {"a", next}, {"b", next}, {"c", next}},
		"none":                              {{"a", stranger}, {"b", stranger}, {"c", stranger}, {"m", next}},
	} {
		found := make(memberships)
		for _, d := range dials {
			found.record(d.address, d.found, own, plan)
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
