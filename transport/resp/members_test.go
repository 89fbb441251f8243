package resp

import (
	"context"
	"crypto/sha1"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A clustered backend pretends to be a cluster node.
type clustered struct {
	*mem.Backend
	mu      sync.Mutex
	status  admin.Status
	changed chan struct{}
	silent  bool          // the leader does not respond
	takes   time.Duration // how long Status takes
}

func (b *clustered) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if b.silent {
		<-ctx.Done()
		return backend.View{}, ctx.Err()
	}
	return b.Backend.Inspect(ctx, q)
}

func (b *clustered) Status(context.Context) (admin.Status, error) {
	time.Sleep(b.takes)
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.status, nil
}

func (b *clustered) LeaderChanges() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

func (b *clustered) set(node, leader string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.status.Node, b.status.Leader = node, leader
	close(b.changed)
	b.changed = make(chan struct{})
}

// Redis Cluster and Sentinel clients get a master, even from a node that knows no leader or is no
// longer a member.
func TestMembers(t *testing.T) {
	b := &clustered{
		Backend: mem.New(), changed: make(chan struct{}),
		status: admin.Status{Nodes: []admin.NodeStatus{{ID: "a", Address: "10.0.0.1:7600"},
			{ID: "b", Address: "10.0.0.2:7601"}}},
	}
	defer b.Close()
	_, address := serveBackend(t, b, options{})
	c := dial(t, address)
	for _, is := range []struct{ node, leader, master, port string }{
		{"a", "b", "10.0.0.2", "7601"}, {"a", "", "10.0.0.1", "7600"}, {"removed", "b", "10.0.0.2", "7601"},
		{"removed", "", "10.0.0.1", "7600"},
	} {
		b.set(is.node, is.leader)
		for line, want := range map[string]string{
			"sentinel get-master-addr-by-name mymaster": `*["` + is.master + `" "` + is.port + `"]`,
			"sentinel masters":                          `"` + is.master + `"`, "sentinel replicas mymaster": "slave",
			"cluster slots": `*[*[:0 :16383 *["` + is.master + `" :` + is.port,
			"cluster nodes": "master - 0 0 1 connected 0-16383", "cluster shards": "replica", "cluster myid": `"`,
			"cluster info": "cluster_state:ok", "info": "cluster_enabled:1",
		} {
			if got := c.ask(line); !strings.Contains(got, want) {
				t.Errorf("%+v: %s: %s, want %s", is, line, got, want)
			}
		}
	}
}

// A client that has lost the leader is not sent back to it, even before this node notices the
// failure.
func TestDeadLeaderIsNoMaster(t *testing.T) {
	b := &clustered{
		Backend: mem.New(), changed: make(chan struct{}), silent: true, status: admin.Status{
			Node: "a", Leader: "b",
			Nodes: []admin.NodeStatus{{ID: "a", Address: "10.0.0.1:7600"}, {ID: "b", Address: "10.0.0.2:7601"}},
		},
	}
	defer b.Close()
	_, address := serveBackend(t, b, options{})
	c := dial(t, address)
	for line, want := range map[string]string{
		"sentinel get-master-addr-by-name mymaster": `*["10.0.0.1" "7600"]`,
		"cluster slots": `*[*[:0 :16383 *["10.0.0.1" :7600`,
	} {
		if got := c.ask(line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

// A node does not remember the master names that clients ask for, which would be announced to all
// other clients.
func TestOtherMasters(t *testing.T) {
	b := &clustered{
		Backend: mem.New(), changed: make(chan struct{}), status: admin.Status{
			Node: "a", Leader: "a", Nodes: []admin.NodeStatus{{ID: "a", Address: "10.0.0.1:7600"}},
		},
	}
	defer b.Close()
	_, address := serveBackend(t, b, options{})
	c := dial(t, address)
	before := c.ask("sentinel masters")
	for _, command := range []string{"get-master-addr-by-name", "master", "replicas", "sentinels", "ckquorum"} {
		if got := c.ask("sentinel " + command + " other"); !strings.Contains(got,
			"ERR No such master with that name: it is mymaster") {
			t.Errorf("%s: got %s; want a text with %q", command, got, "ERR No such master with that name: it is mymaster")
		}
	}
	if after := c.ask("sentinel masters"); after != before {
		t.Errorf("the names that a client asked for are masters now: %s", after)
	}
}

// A client that has subscribed to switchMaster is notified of the next leader.
func TestSwitchMaster(t *testing.T) {
	b := &clustered{
		Backend: mem.New(), takes: 10 * time.Millisecond, changed: make(chan struct{}), status: admin.Status{Node: "a",
			Leader: "a", Nodes: []admin.NodeStatus{{ID: "a", Address: "10.0.0.1:7600"}, {ID: "b", Address: "10.0.0.2:7601"}}},
	}
	defer b.Close()
	_, address := serveBackend(t, b, options{})
	c := dial(t, address)
	c.ask("subscribe " + switchMaster)
	b.set("a", "b")
	c.wantReplies(`*["message" "+switch-master" "mymaster 10.0.0.1 7600 10.0.0.2 7601"]`)
}

func TestTopologyOfThreeVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &clustered{Backend: newBackend(t), changed: make(chan struct{})}
		var ids []string
		for i, id := range []string{"a", "b", "c"} {
			b.status.Nodes = append(b.status.Nodes,
				admin.NodeStatus{ID: id, Address: fmt.Sprint(id, ":", i+1), Voter: true})
			ids = append(ids, fmt.Sprintf("%x", sha1.Sum([]byte(id))))
		}
		b.set("a", "b")
		_, connect, stop := serveInBubble(t, b, options{})
		defer stop()
		c := connect()
		_ = c.SetDeadline(time.Now().Add(time.Hour))
		for _, ask := range []struct{ line, want string }{
			{"WAIT 1 0", ":1"},
			{"CLUSTER MYID", ids[0]},
			{"CLUSTER INFO", "cluster_known_nodes:3"},
			{"CLUSTER NODES", ids[0] + " a:1@1 myself,slave " + ids[1]},
			{"CLUSTER SHARDS", `"port" :2 "ip" "b" "endpoint" "b" "role" "master"`},
			{"SENTINEL MASTER mymaster", `"name" "mymaster" "ip" "b" "port" "2"`},
			{"SENTINEL MASTER mymaster", `"num-slaves" "2" "num-other-sentinels" "2" "quorum" "2"`},
			{"SENTINEL SENTINELS mymaster", `"name" "c:3" "ip" "c" "port" "3"`},
		} {
			if got := c.ask(ask.line); !strings.Contains(got, ask.want) {
				t.Errorf("%s: got %s, want %s", ask.line, got, ask.want)
			}
		}
		c.ask("PSUBSCRIBE +*")
		b.set("a", "c")
		c.wantReplies(`*["pmessage" "+*" "+switch-master" "mymaster b 2 c 3"]`)
		b.set("a", "b")
		c.wantReplies(`*["pmessage" "+*" "+switch-master" "mymaster c 3 b 2"]`)
	})
}
