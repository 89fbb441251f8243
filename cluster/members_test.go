package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// add starts a node that finds the cluster and waits to be added.
func (w *testCluster) add(id string) *testNode {
	w.t.Helper()
	before := w.expect
	w.expect = 0
	defer func() { w.expect = before }()
	w.nodes[id] = &testNode{id: id}
	w.listen(id)
	w.start(id)
	return w.nodes[id]
}

// isVoter reports whether a node is a voter, according to this one.
func (c *testNode) isVoter(id string) bool {
	m, _ := c.members.Member(id)
	return m.Voter
}

// change requests a membership change from a node and returns its output.
func (w *testCluster) change(at *testNode, c admin.MemberChange) (said []string, err error) {
	w.t.Helper()
	err = at.ChangeMembers(w.ctx(), c, func(text string) { said = append(said, text) })
	return said, err
}

// mustChange is like change, but must succeed. It retries while the leader has had no contact with
// the other nodes, as on a busy host.
func (w *testCluster) mustChange(at *testNode, c admin.MemberChange) {
	w.t.Helper()
	w.until(fmt.Sprintf("%+v", c), func() bool {
		said, err := w.change(at, c)
		if err != nil && !errors.Is(err, backend.ErrRefused) {
			w.t.Fatalf("%+v: %v, after %q", c, err, said)
		}
		return err == nil
	})
}

// All three nodes are replaced in turn, each through a different node, while locks are being
// acquired.
func TestReplaceAllMembers(t *testing.T) { bubble.Test(t, testReplaceAllMembers) }

func testReplaceAllMembers(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	for _, c := range []struct{ old, id string }{{"a", "d"}, {"b", "e"}, {"c", "f"}} {
		added := w.add(c.id)
		at := w.follower()
		for at.id == c.old || at.id == c.id {
			at = w.all()[(slices.Index(w.all(), at)+1)%len(w.all())]
		}
		w.mustChange(at, admin.MemberChange{Action: admin.ReplaceMember, Old: c.old, ID: c.id, Address: added.address})
		w.wantStoppedBecause(w.nodes[c.old], "was removed")
		w.kill(w.nodes[c.old])
		delete(w.nodes, c.old)
		w.ready(added)
		w.grants(added)
	}
}

// wipe stops a node and erases its disk.
func (w *testCluster) wipe(c *testNode) {
	w.t.Helper()
	w.kill(c)
	require.NoError(w.t, os.RemoveAll(filepath.Join(w.dir, c.id)))
}

// replaceByItself returns the change that readmits a wiped node under its old ID.
func replaceByItself(c *testNode) admin.MemberChange {
	return admin.MemberChange{Action: admin.ReplaceMember, Old: c.id, ID: c.id, Address: c.address}
}

// replaceWiped wipes a node and readmits it under its old ID.
func (w *testCluster) replaceWiped(c *testNode) {
	w.t.Helper()
	w.wipe(c)
	w.restart(c)
	w.mustChange(w.leader(), replaceByItself(c))
}

// One command readmits a wiped node under its old ID. The node can start before the command or
// while the command is waiting for it.
func TestReplaceWipedMember(t *testing.T) { bubble.Test(t, testReplaceWipedMember) }

func testReplaceWipedMember(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	for _, before := range []bool{true, false} {
		c := w.follower()
		w.wipe(c)
		if before {
			w.restart(c)
			w.until("it to say what to do", func() bool { return strings.Contains(c.driver.Status(), "lockd members replace") })
		}
		var said kit.LogBuffer
		at, done := w.leader(), make(chan error, 1)
		ctx := w.ctx()
		go func() {
			err := backend.ErrRefused
			for errors.Is(err, backend.ErrRefused) && ctx.Err() == nil { // as in mustChange
				err = at.ChangeMembers(ctx, replaceByItself(c), func(text string) { _, _ = said.Write([]byte(text + "\n")) })
			}
			done <- err
		}()
		if !before {
			w.until("the command to wait for it", func() bool {
				return strings.Contains(said.String(), "check that it is running")
			})
			w.restart(c)
		}
		if err := <-done; err != nil {
			t.Fatalf("%v, after %q", err, said.String())
		}
		w.ready(c)
		w.grants(c)
		w.until("it to be a voter", func() bool { return w.leader().isVoter(c.id) })
	}
}

// A leader that is asked to remove itself responds before it stops.
func TestLeaderRemovesItself(t *testing.T) { bubble.Test(t, testLeaderRemovesItself) }

func testLeaderRemovesItself(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader := w.leader()
	w.mustChange(leader, admin.MemberChange{Action: admin.RemoveMember, ID: leader.id})
	w.wantStoppedBecause(leader, "was removed")
	w.kill(leader)
	delete(w.nodes, leader.id)
	w.grants(w.leader())
}

// A node was down while another was wiped, readmitted and elected. It must accept that leader, not
// stop it.
func TestLeaderIsNewToANodeThatWasDown(t *testing.T) {
	bubble.Test(t, testLeaderIsNewToANodeThatWasDown)
}

func testLeaderIsNewToANodeThatWasDown(t *testing.T) {
	w := newTestCluster(t, 5, nil)
	followers := w.others(w.leader())
	down, wiped := followers[0], followers[1]
	// With a snapshot, it knows the members as soon as it restarts. Raft takes none until the last
	// membership change is applied.
	w.until("a snapshot", func() bool { return down.raft.Snapshot().Error() == nil })
	w.kill(down)
	w.replaceWiped(wiped)
	w.lead(wiped)
	w.restart(down)
	w.ready(down)
	w.grants(down)
	assert.NoError(t, wiped.Err())
}

// A non-voter serves clients, and can be promoted and demoted.
func TestNonVoter(t *testing.T) { bubble.Test(t, testNonVoter) }

func testNonVoter(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	d := w.add("d")
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.AddMember, ID: "d", Address: d.address, NonVoter: true})
	w.ready(d)
	w.grants(d)
	if m, _ := w.leader().members.Member("d"); m !=
		(member.Member{ServerAddress: member.ServerAddress{Ref: d.members.Self(), Address: d.address}}) {
		t.Fatalf("it is %+v", m)
	}
	w.mustChange(d, admin.MemberChange{Action: admin.PromoteMember, ID: "d"})
	w.until("it to be a voter", func() bool { return w.leader().isVoter("d") })
	w.lead(d)
	w.mustChange(d, admin.MemberChange{Action: admin.DemoteMember, ID: "d"}) // it transfers leadership first
	w.until("it to be no voter", func() bool { return !w.leader().isVoter("d") })
	w.grants(d)
}

// A change that is invalid or would lose quorum is rejected without effect.
func TestRefusedChanges(t *testing.T) { bubble.Test(t, testRefusedChanges) }

func testRefusedChanges(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	other := w.newNeighbor(nil)
	b := w.follower()
	w.kill(b)
	leader := w.leader()
	w.until("the leader to miss it", func() bool { n, _ := leader.members.Nodes().Find(b.id); return !n.Alive })
	rest := slices.DeleteFunc(w.all(), func(n *testNode) bool { return n == leader })[0]
	before := leader.members.Members()
	var changes sync.WaitGroup // a transient refusal takes several heartbeat timeouts
	for _, c := range []struct {
		change admin.MemberChange
		why    string
	}{
		{admin.MemberChange{Action: admin.RemoveMember, ID: rest.id}, "not a quorum"},
		{admin.MemberChange{Action: admin.DemoteMember, ID: rest.id}, "not a quorum"},
		{admin.MemberChange{Action: admin.RemoveMember, ID: "x"}, "no member is named"},
		{admin.MemberChange{Action: admin.TransferLeadership, ID: b.id}, "not alive"},
		{admin.MemberChange{Action: admin.AddMember, ID: "d", Address: "nowhere"}, "address"},
		{admin.MemberChange{Action: admin.AddMember, ID: "d", Address: other.leader().address}, "another cluster"},
		{admin.MemberChange{Action: admin.AddMember, ID: "d", Address: rest.address}, "cannot share an address"},
	} {
		changes.Go(func() {
			_, err := w.change(rest, c.change)
			refused := errors.Is(err, backend.ErrRefused) || errors.Is(err, lockapi.ErrInvalid)
			if !refused || !strings.Contains(err.Error(), c.why) {
				t.Errorf("%+v: %v, want %q", c.change, err, c.why)
			}
		})
	}
	changes.Wait()
	if after := leader.members.Members(); !slices.Equal(after, before) {
		t.Errorf("the members changed from %+v to %+v", before, after)
	}
}

// A member responds, but its disk is hung. Without the third node nothing could be committed, not
// even that node's return.
func TestMemberThatIsNeededStays(t *testing.T) { bubble.Test(t, testMemberThatIsNeededStays) }

func testMemberThatIsNeededStays(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, slow := w.withStuckDisk()
	for _, m := range leader.members.Nodes() {
		if m.ID == leader.id || m.ID == slow.id {
			continue
		}
		for _, action := range []planner.Action{planner.Remove, planner.Demote} {
			q := peers.Request{Change: api.Nonce{Hi: 1}, Step: &planner.Step{Action: action, ID: m.ID}}
			var refusal peers.Refusal
			w.until("the change lock", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second) // it waits for the disk
				defer cancel()
				refusal = leader.members.ExecuteStep(ctx, q)
				return refusal.Code != peers.RefusedUnavailable
			})
			if refusal.Code != peers.RefusedUnreachable || !strings.Contains(refusal.Reason, "1 of 2 voters") {
				t.Errorf("%s: got %v; want a refusal because only 1 of 2 voters would work", action, refusal)
			}
		}
	}
}

// A backup carries a lost cluster's counters over to a new one, which grants nothing while clients
// may still consider their old leases valid. A cluster in use cannot be restored.
func TestBackup(t *testing.T) { bubble.Test(t, testBackup) }

func testBackup(t *testing.T) {
	old := newTestCluster(t, 1, nil)
	p := old.open(old.leader(), lockapi.DefaultTTL)
	before := old.do(old.leader(), p.acquire("x", 0))
	var file bytes.Buffer
	require.NoError(t, old.leader().SaveSnapshot(t.Context(), &file))
	if _, err := old.leader().RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()),
		admin.Restore{}); !errors.Is(err, backend.ErrRefused) {
		t.Errorf("into the cluster itself, which is in use: %v", err)
	}
	w := newTestCluster(t, 3, nil)
	restore := func(at *testNode, o admin.Restore) (admin.Restored, error) {
		return at.RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()), o)
	}
	if _, err := restore(w.leader(), admin.Restore{MinToken: api.FloorLimit + 1}); !errors.Is(err, lockapi.ErrInvalid) {
		t.Errorf("a minimum token that leaves too few: %v", err)
	}
	leader := w.leader()
	start := leader.machine.Facts().Now
	done, err := restore(w.follower(), admin.Restore{})
	if err != nil || done.Quiet != lockapi.DefaultTTL {
		t.Fatalf("got %+v, %v; want a wait of one default TTL", done, err)
	}
	w.until("it to say why it is not ready", func() bool {
		err := leader.Health() // nil until it applies the restore, if it is no longer the leader
		return err != nil && strings.Contains(err.Error(), "backup")
	})
	q := w.open(leader, lockapi.DefaultTTL) // it does not wait until the cluster is ready
	after := w.do(leader, q.acquire("x", 0))
	if after.Status != api.StatusOK || after.Token <= before.Token || after.At.Sub(start) < api.Duration(done.Quiet) {
		t.Errorf("granted %v after %v, token %v after %v", after.Status, after.At.Sub(start), after.Token, before.Token)
	}
	if _, err := restore(w.leader(), admin.Restore{ClientsStopped: true}); !errors.Is(err, backend.ErrRefused) {
		t.Errorf("into a cluster that was restored: %v", err)
	}
	if _, err := w.leader().RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()[:file.Len()-9]),
		admin.Restore{}); !errors.Is(err, lockapi.ErrInvalid) {
		t.Errorf("a file that was cut: %v", err)
	}
}

// An operator adds an initial member as a non-voter before the bootstrap node has added it. No
// client is served while there is only one voter.
func TestInitialMemberAsNonVoter(t *testing.T) { bubble.Test(t, testInitialMemberAsNonVoter) }

func testInitialMemberAsNonVoter(t *testing.T) {
	h := newTestHost()
	at := h.addresses(3)
	a := h.openJoining(t, nil, "a", at[0], 3, at...)
	if _, taken := a.members.Lock.Acquire(api.Nonce{Hi: 1}, "the operator's change", a.now()); !taken {
		t.Fatal("no turn")
	}
	b := h.openJoining(t, nil, "b", at[1], 3, at...)
	c := h.openJoining(t, nil, "c", at[2], 3, at...)
	clustertest.Eventually(t, "a to wait for the operator", func() bool {
		return strings.Contains(a.driver.Status(), "the operator's change")
	})
	require.NoError(t, c.Abort())
	joining := member.ServerAddress{Ref: b.members.Self(), Address: b.address}
	require.NoError(t, a.raft.AddNonvoter(joining.Server(), joining.Raft(), 0, testTimeout).Error())
	a.members.Lock.Release(false, a.now())
	clustertest.Eventually(t, "a to have looked at b", func() bool {
		return a.identity.Record().InitialMembers[1].Added || strings.Contains(a.driver.Status(), "not a voter yet")
	})
	if !a.forming() {
		t.Errorf("clients are served by %+v", a.members.Members())
	}

	// The bootstrap node might have looked just before the operator's change, and ask only now.
	step := planner.Step{Action: planner.Bootstrap, ID: "b", Instance: joining.Instance, Address: b.address}
	var refusal peers.Refusal
	clustertest.Eventually(t, "the step's turn", func() bool {
		refusal = a.members.AskLeader(t.Context(),
			peers.Request{Kind: peers.RequestChange, Step: &step, Change: backend.NewNonce()})
		return refusal.Code != peers.RefusedUnavailable
	})
	assert.Contains(t, refusal.Reason, "already a member", "the leader confirmed a non-voter")

	// With a quorum of voters, the bootstrap ends, and leaves b to the operator.
	c, err := Open(c.cfg)
	require.NoError(t, err)
	defer func() { assert.NoError(t, c.Abort()) }()
	clustertest.Eventually(t, "the bootstrap to end", func() bool { return len(a.identity.Record().InitialMembers) == 0 })
	assert.Len(t, a.members.Voters(), 2)
}

// These tests cover mistakes that Raft itself would make, or would allow, during membership
// changes. docs/internals/properties.md lists them.

// An entry is on two of three nodes. One of them loses its disk, the other stops, and the third,
// which lacks the entry, returns. Raft would elect it with the wiped node's vote.
func TestWipedNodeHasNoVote(t *testing.T) { bubble.Test(t, testWipedNodeHasNoVote) }

func testWipedNodeHasNoVote(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	a := w.leader()
	others := slices.DeleteFunc(w.all(), func(n *testNode) bool { return n == a })
	b, late := others[0], others[1]
	w.kill(late)
	p := w.open(a, time.Minute)
	held := w.do(a, p.acquire("x", 0))
	w.kill(b)
	w.kill(a)
	require.NoError(t, os.RemoveAll(filepath.Join(w.dir, b.id)))
	w.restart(b)
	w.restart(late)
	w.until("it to want to be elected", func() bool { return late.raft.State() == raft.Candidate })
	asks := late.now()
	w.until("it to have asked for votes again and again", func() bool {
		return late.now()-asks > 10*late.cfg.HeartbeatTimeout
	})
	if id, _ := late.Leader(); id != "" {
		t.Errorf("%s leads", id)
	}
	w.restart(a)
	w.ready(late)
	q := w.open(late, time.Minute)
	if r := w.do(late, q.acquire("x", 0)); held.Status != api.StatusOK || r.Status == api.StatusOK {
		t.Errorf("two holders: %+v and %+v", held, r)
	}
}

// A node that was removed while it was down would campaign forever.
func TestRemovedWhileDown(t *testing.T) { bubble.Test(t, testRemovedWhileDown) }

func testRemovedWhileDown(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	c := w.follower()
	w.kill(c)
	w.until("the leader to miss it", func() bool { n, _ := w.leader().members.Nodes().Find(c.id); return !n.Alive })
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.RemoveMember, ID: c.id})
	w.restart(c)
	w.wantStoppedBecause(c, "was removed")
}

// A single node would commit a second voter that does not exist, and lose quorum permanently.
func TestGrowFromOneNode(t *testing.T) { bubble.Test(t, testGrowFromOneNode) }

func testGrowFromOneNode(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	ctx, cancel := context.WithCancel(t.Context())
	err := a.ChangeMembers(ctx, admin.MemberChange{Action: admin.AddMember, ID: "b", Address: "127.0.0.1:1"},
		func(text string) {
			if text != "b joins at 127.0.0.1:1 as a non-voter" {
				cancel() // it waits for the node
			}
		})
	if !errors.Is(err, backend.ErrRefused) || len(a.members.Nodes()) != 1 {
		t.Errorf("got %v; %+v; want ErrRefused, and still one node", err, a.members.Nodes())
	}
	for _, id := range []string{"b", "c"} {
		n := w.add(id)
		w.mustChange(a, admin.MemberChange{Action: admin.AddMember, ID: id, Address: n.address})
		w.ready(n)
	}
	w.kill(a)
	w.grants(w.leader())
}

// lead makes a node the leader. It retries, because another node can be elected.
func (w *testCluster) lead(c *testNode) {
	w.t.Helper()
	var last error
	clustertest.Until(w.t, func() bool {
		if at := w.leader(); at != c {
			_, last = w.change(at, admin.MemberChange{Action: admin.TransferLeadership, ID: c.id})
		}
		return w.leader() == c
	}, func() string { return fmt.Sprintf("%s does not lead: %v", c.id, last) })
}

// replacedTwice replaces c's disk twice. a has a snapshot from in between, and the second
// replacement only in its log. It returns the last disk that was removed.
func (w *testCluster) replacedTwice(a, b, c *testNode) (taken string) {
	w.t.Helper()
	w.lead(a)
	w.replaceWiped(c)
	w.ready(c)
	w.grants(a) // Raft takes no snapshot until it has applied an entry after the last membership change
	w.until("a snapshot", func() bool {
		err := a.raft.Snapshot().Error()
		return err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot)
	})
	w.lead(b)
	w.grants(b)
	taken = filepath.Join(w.t.TempDir(), c.id)
	w.kill(c)
	require.NoError(w.t, os.Rename(filepath.Join(w.dir, c.id), taken))
	w.restart(c)
	w.mustChange(w.leader(), replaceByItself(c))
	w.ready(c)
	return taken
}

// A removed disk comes back, along with a node that starts from a snapshot in which that disk was a
// member. They must not form a quorum: a lock that the other nodes have granted since would be
// granted again, with the same token.
func TestRemovedDiskHasNoVote(t *testing.T) { bubble.Test(t, testRemovedDiskHasNoVote) }

func testRemovedDiskHasNoVote(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	taken := w.replacedTwice(a, b, c)
	w.until("a to know its members", func() bool { return a.members.IsMember(c.members.Self()) })
	w.kill(a)
	w.ready(c)
	p := w.open(c, time.Minute)
	held := w.do(c, p.acquire("x", 0))
	w.kill(b)
	w.kill(c)
	require.NoError(t, os.RemoveAll(filepath.Join(w.dir, c.id)))
	require.NoError(t, os.Rename(taken, filepath.Join(w.dir, c.id)))
	w.restart(c)
	w.restart(a)
	for asks := a.now(); a.now()-asks < 20*a.cfg.HeartbeatTimeout; time.Sleep(a.cfg.HeartbeatTimeout) {
		for _, n := range []*testNode{a, c} {
			if id, _ := n.Leader(); id != "" {
				t.Fatalf("%s follows %s", n.id, id)
			}
		}
	}
	w.restart(b)
	w.wantStoppedBecause(c, "was replaced")
	w.ready(a)
	q := w.open(a, time.Minute)
	if r := w.do(a, q.acquire("x", 0)); held.Status != api.StatusOK || r.Status == api.StatusOK {
		t.Errorf("two holders: %+v and %+v", held, r)
	}
}

// The same nodes lose power, and b is permanently lost. The rest run on the disks that the cluster
// knows, and elect a leader.
func TestQuorumAfterReplacements(t *testing.T) { bubble.Test(t, testQuorumAfterReplacements) }

func testQuorumAfterReplacements(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	w.replacedTwice(a, b, c)
	w.until("a to know its members", func() bool { return a.members.IsMember(c.members.Self()) })
	for _, n := range w.all() {
		w.kill(n)
	}
	w.restart(a)
	w.restart(c)
	w.grants(w.leader())
}

// d became a voter and b was removed while c was down. Then a is lost. c does not know d, but must
// vote for it, since its own log is older.
func TestUnknownCandidateIsElected(t *testing.T) { bubble.Test(t, testUnknownCandidateIsElected) }

func testUnknownCandidateIsElected(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	w.lead(a)
	w.kill(c)
	d := w.add("d")
	w.mustChange(a, admin.MemberChange{Action: admin.AddMember, ID: "d", Address: d.address})
	w.mustChange(a, admin.MemberChange{Action: admin.RemoveMember, ID: "b"})
	w.wantStoppedBecause(b, "was removed")
	w.ready(d)
	w.kill(a)
	w.restart(c)
	w.until("d to lead", func() bool { id, _ := c.Leader(); return id == "d" })
	w.grants(d)
}
