package resp

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A client with several addresses discovers the other nodes through the first one that responds,
// using either the Sentinel or the Redis Cluster protocol. Both present the leader as the master
// and the other nodes as its replicas, in a single shard. Every node accepts every command, so
// stale information is harmless.

// A member is a node as Redis clients see it.
type member struct {
	id     string // in Redis's node ID format
	host   string
	port   int
	master bool
	own    bool // this node
}

func (m *member) role() string {
	if m.master {
		return "master"
	}
	return "slave"
}

// members returns the nodes, master first, or nil if the server is not part of a cluster.
func (s *server) members() []member {
	status, err := s.service.Status(s.work)
	if err != nil {
		return nil
	}
	return membersOf(&status)
}

// liveMembers is like members, but names this node as the master if the leader does not respond.
// Clients ask right after they lose a node, often milliseconds before the cluster notices. If it
// were sent back to the dead node, node-redis would wait there until that node restarts.
func (x *call) liveMembers() []member {
	s := x.conn.server
	ctx, cancel := context.WithTimeout(x.ctx, leaderProbeTimeout)
	defer cancel()
	_, silent := s.service.Inspect(ctx, backend.Query{Name: "leader"})
	status, err := s.service.Status(ctx)
	if err != nil {
		return nil
	}
	if silent != nil && s.service.Health() == nil { // a starting node must not serve before it has caught up
		status.Leader = ""
	}
	return membersOf(&status)
}

func membersOf(status *admin.Status) []member {
	leader := status.Leader
	if !slices.ContainsFunc(status.Nodes, func(n admin.NodeStatus) bool { return n.ID == leader }) {
		leader = status.Node // it holds commands until there is a leader
	}
	var all []member
	for _, n := range status.Nodes {
		sum := sha1.Sum([]byte(n.ID))
		m := member{id: hex.EncodeToString(sum[:]), master: n.ID == leader, own: n.ID == status.Node}
		host, port, err := net.SplitHostPort(n.Address)
		m.port, _ = strconv.Atoi(port)
		if err != nil || m.port == 0 {
			continue
		}
		m.host = host
		if m.master {
			all = slices.Insert(all, 0, m)
		} else {
			all = append(all, m)
		}
	}
	if len(all) > 0 {
		all[0].master = true // this node might no longer be a member
	}
	return all
}

// slotsMax is the number of hash slots in Redis Cluster.
const slotsMax = 16384

// cluster implements CLUSTER SLOTS, SHARDS, NODES, INFO and MYID.
func cluster(x *call) {
	all := x.liveMembers()
	sub := strings.ToLower(x.args[1])
	switch {
	case len(all) == 0:
		x.fail("ERR This instance has cluster support disabled")
	case sub == "slots":
		shard := []any{0, slotsMax - 1}
		for _, m := range all {
			shard = append(shard, []any{m.host, m.port, m.id, data.Map{}})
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
		x.verbatim(b.String())
	case sub == "info":
		x.verbatim(fmt.Sprintf("cluster_enabled:1\r\ncluster_state:ok\r\ncluster_slots_assigned:%d\r\n"+
			"cluster_slots_ok:%[1]d\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:%d\r\n"+
			"cluster_size:1\r\ncluster_current_epoch:1\r\ncluster_my_epoch:1\r\n"+
			"cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\n", slotsMax, len(all)))
	case sub == "myid":
		at := slices.IndexFunc(all, func(m member) bool { return m.own })
		x.bulk(all[max(at, 0)].id) // a removed node reports the master's ID
	default:
		x.failSubcommand()
	}
}

// shardOf returns the shard for CLUSTER SHARDS.
func shardOf(all []member) data.Map {
	var nodes []any
	for _, m := range all {
		role := "replica"
		if m.master {
			role = "master"
		}
		nodes = append(nodes, data.Map{"id", m.id, "port", m.port, "ip", m.host, "endpoint", m.host, "role", role,
			"replication-offset", 0, "health", "online"})
	}
	return data.Map{"slots", []any{0, slotsMax - 1}, "nodes", nodes}
}

// switchMaster is the channel on which sentinels announce a new master.
const switchMaster = "+switch-master"

// masterName is the cluster's Sentinel name, taken from the Redis documentation.
const masterName = "mymaster"

// sentinel implements SENTINEL. Every node is a sentinel for one master, the leader.
func sentinel(x *call) {
	all, sub := x.liveMembers(), strings.ToLower(x.args[1])
	if len(all) == 0 {
		x.fail("ERR this server does not belong to a cluster")
		return
	}
	if sub == "masters" {
		x.value([]any{stateOf(&all[0], len(all))})
		return
	}
	if len(x.args) != 3 {
		x.fail(fmt.Sprintf("ERR wrong number of arguments for 'sentinel|%.32s' command", sub))
		return
	}
	if x.args[2] != masterName {
		x.fail("ERR No such master with that name: it is " + masterName)
		return
	}
	switch sub {
	case "get-master-addr-by-name":
		x.list(all[0].host, strconv.Itoa(all[0].port))
	case "master":
		x.value(stateOf(&all[0], len(all)))
	case "replicas", "slaves", "sentinels":
		states := []any{}
		for i := range all[1:] {
			states = append(states, stateOf(&all[1+i], len(all)))
		}
		x.value(states)
	case "ckquorum":
		x.status(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", len(all)))
	default:
		x.failSubcommand()
	}
}

// stateOf returns a node's Sentinel state. Clients skip nodes that have failure flags or no link to
// their master.
func stateOf(m *member, of int) data.Map {
	name := masterName
	if !m.master {
		name = m.host + ":" + strconv.Itoa(m.port)
	}
	return data.Map{
		"name", name, "ip", m.host, "port", strconv.Itoa(m.port), "runid", m.id, "flags", m.role(), "link-pending-commands",
		"0", "last-ping-sent", "0",
		"last-ok-ping-reply", "0", "role-reported", m.role(), "master-link-status", "ok", "num-slaves", strconv.Itoa(of - 1),
		"num-other-sentinels", strconv.Itoa(of - 1), "quorum", strconv.Itoa(of/2 + 1),
	}
}

// announceLeaders publishes leader changes on switchMaster until the server stops.
func (s *server) announceLeaders() {
	changed, last := s.service.LeaderChanges(), s.members()
	if changed == nil {
		return
	}
	s.hub.follower.running.Go(func() {
		for {
			select {
			case <-changed:
			case <-s.ctx.Done():
				return
			}
			changed = s.service.LeaderChanges()
			all := s.members()
			if len(all) == 0 {
				continue
			}
			if len(last) > 0 && all[0] != last[0] {
				text := fmt.Sprintf("%s %s %d %s %d", masterName, last[0].host, last[0].port, all[0].host, all[0].port)
				s.hub.subscriptions.publish(publication{channel: switchMaster, text: text})
			}
			last = all
		}
	})
}
