package resp

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/data"
)

// A client that is given several addresses asks the first that answers for the others: either as a sentinel, which knows the master of a name, or as a
// node of a Redis cluster. Both are told that the leader is the master and the other nodes are its replicas, and have all keys. Every node takes every
// command, so it does no harm if that is old.

// A member is a node as clients of Redis see it.
type member struct {
	id     string // in the form that Redis' have
	host   string
	port   int
	master bool
	own    bool // the node that answers
}

func (m *member) role() string {
	if m.master {
		return "master"
	}
	return "slave"
}

// members are the nodes, the master first. There are none if the server does not belong to a cluster.
func (s *Server) members() []member {
	status, err := s.service.Status(s.work)
	if err != nil {
		return nil
	}
	return membersOf(&status)
}

// livingMembers are the members, with a master that lives: the leader if it answers this node, or else this node. Clients ask when they have lost a node,
// often some milliseconds before the others notice that. node-redis, sent back to the dead one, would wait there until it is started again.
func (x *call) livingMembers() []member {
	s := x.conn.server
	ctx, cancel := context.WithTimeout(x.ctx, leaderAnswers)
	defer cancel()
	_, silent := s.service.Inspect(ctx, backend.Query{Name: "leader"})
	status, err := s.service.Status(ctx)
	if err != nil {
		return nil
	}
	if silent != nil && s.service.Ready() == nil { // else this node is just starting, and may not serve before the leader has told it all
		status.Leader = ""
	}
	return membersOf(&status)
}

func membersOf(status *admin.Status) []member {
	leader := status.Leader
	if !slices.ContainsFunc(status.Nodes, func(n admin.NodeStatus) bool { return n.ID == leader }) {
		leader = status.Node // it keeps commands until there is a leader
	}
	var all []member
	for _, n := range status.Nodes {
		sum := sha1.Sum([]byte(n.ID))
		m := member{id: hex.EncodeToString(sum[:]), master: n.ID == leader, own: n.ID == status.Node}
		host, port, err := net.SplitHostPort(n.Address)
		if m.port, _ = strconv.Atoi(port); err != nil || m.port == 0 {
			continue
		}
		if m.host = host; m.master {
			all = slices.Insert(all, 0, m)
		} else {
			all = append(all, m)
		}
	}
	if len(all) > 0 {
		all[0].master = true // this node may be no member any more
	}
	return all
}

// slotsMax is how many parts a Redis cluster's keys have.
const slotsMax = 16384

// cluster is CLUSTER SLOTS, SHARDS, NODES, INFO and MYID.
func cluster(x *call) {
	all := x.livingMembers()
	sub := strings.ToLower(x.words[1])
	switch {
	case len(all) == 0:
		x.fail("ERR This instance has cluster support disabled")
	case sub == "slots":
		shard := []any{0, slotsMax - 1}
		for _, m := range all {
			shard = append(shard, []any{m.host, m.port, m.id, []any{}})
		}
		x.value([]any{shard})
	case sub == "shards":
		x.value([]any{shardOf(all)})
	case sub == "nodes":
		var b strings.Builder
		for _, m := range all {
			flags := m.role()
			if m.own {
				flags = "myself," + flags
			}
			fmt.Fprintf(&b, "%s %s:%d@%d %s", m.id, m.host, m.port, m.port, flags)
			if m.master {
				fmt.Fprintf(&b, " - 0 0 1 connected 0-%d\n", slotsMax-1)
			} else {
				fmt.Fprintf(&b, " %s 0 0 1 connected\n", all[0].id)
			}
		}
		x.bulk(b.String())
	case sub == "info":
		x.bulk(fmt.Sprintf("cluster_enabled:1\r\ncluster_state:ok\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%[1]d\r\ncluster_known_nodes:%d\r\ncluster_size:1\r\n", slotsMax, len(all)))
	case sub == "myid":
		at := slices.IndexFunc(all, func(m member) bool { return m.own })
		x.bulk(all[max(at, 0)].id) // a removed node speaks for the others
	default:
		x.fail(fmt.Sprintf("ERR unknown subcommand '%.64s'. docs/redis.md lists the commands", x.words[1]))
	}
}

// shardOf is the answer of CLUSTER SHARDS.
func shardOf(all []member) data.Map {
	var nodes []any
	for _, m := range all {
		role := "replica"
		if m.master {
			role = "master"
		}
		nodes = append(nodes, data.Map{"id", m.id, "port", m.port, "ip", m.host, "endpoint", m.host, "role", role, "replication-offset", 0, "health", "online"})
	}
	return data.Map{"slots", []any{0, slotsMax - 1}, "nodes", nodes}
}

// commands is COMMAND. Clients of a Redis cluster look there for the positions of the keys.
func commands(x *call) {
	if len(x.words) > 1 {
		x.array(0)
		return
	}
	known := x.conn.server.commands
	x.array(len(known))
	for _, name := range slices.Sorted(maps.Keys(known)) {
		k := known[name]
		flags := []any{}
		if strings.HasPrefix(name, "eval") {
			flags = append(flags, data.Status("movablekeys"))
		}
		x.list(name, k.words, flags, k.keys[0], k.keys[1], k.keys[2])
	}
}
