//go:build root

package system

import (
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/test/kit/porttest"
)

// badMembers returns membership changes that must be rejected. key is the cluster key file.
func badMembers(t *testing.T, c *cluster, key string) []refusal {
	members := func(args ...string) func(*testing.T) (string, string) {
		return c.unchanged(command(append([]string{"members", "--endpoints", c.endpoints()}, args...)...))
	}
	follower := c.followers()[0]
	others := porttest.Addresses(t, 3)
	startSingleNode(t, others[0], "--cluster-key-file", key)
	startSingleNode(t, others[1])
	return []refusal{
		{"removing an unknown id", members("remove", "n9"), "exit 1", `no member is named "n9": the members are n1, n2, n3`},
		{"promoting an unknown id", members("promote", "n9"), "exit 1", `no member is named "n9"`},
		{"replacing an unknown id", members("replace", "n9", "n4", others[2]), "exit 1", `no member is named "n9"`},
		{"transferring leadership to an unknown id", members("transfer", "--to", "n9"), "exit 1", `no member is named "n9"`},
		{"adding a member", members("add", "n1", others[2]), "exit 1", "is already a member"},
		{"adding a member's address", members("add", "n4", follower.Address), "exit 1", "cannot share an address"},
		{"replacing a node by itself while it lives", members("replace", "n1", "n1", c.nodes[0].Address), "exit 1",
			"is alive, so it needs no replacement"},
		{"adding a node of another cluster", members("add", "n1x", others[0]), "exit 1", "belongs to another cluster"},
		{"adding a node with another key", members("add", "n1x", others[1]), "exit 1", "--cluster-key-file"},
		{"an address without a port", members("add", "n4", "10.0.0.4"), "exit 64", "not HOST:PORT"},
		{"an id with a space", members("add", "n 4", others[2]), "exit 64", "are allowed"},
		{"a node without a leader", withoutLeader(others[2]), "exit 1", "refused: no leader is known"},
	}
}

// unchanged wraps an input to check that it does not change the membership.
func (c *cluster) unchanged(try func(*testing.T) (string, string)) func(*testing.T) (string, string) {
	list := func(t *testing.T) string {
		var s status
		poll(t, "the list of members", func() bool {
			return query(&s, "status", "--endpoints", c.endpoints()) == nil && s.Leader != ""
		})
		return fmt.Sprintf("%+v", s.Nodes)
	}
	return func(t *testing.T) (string, string) {
		before := list(t)
		outcome, message := try(t)
		if after := list(t); after != before {
			t.Errorf("the members were %s and are %s", before, after)
		}
		return outcome, message
	}
}

// withoutLeader sends a change to a node that is still waiting for its peers.
func withoutLeader(address string) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) {
		n := newNode(t, "n1", address, "--join", "127.0.0.1:1", "--bootstrap-expect", "3")
		n.boot()
		n.awaitLog(t, "msg=started ")
		return command("members", "--endpoints", address, "--timeout", "5s", "remove", "n2")(t)
	}
}
