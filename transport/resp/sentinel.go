package resp

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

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
