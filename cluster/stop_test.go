package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// Raft itself would choose the first voter that has all entries, even if it is dead.
func TestTransferSkipsDeadVoters(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	var leader *testNode
	w.until("both others to be as far as the leader", func() bool {
		leader = w.leader()
		last, applied := leader.machine.AppliedIndex(), leader.server.Applied()
		for _, c := range w.all() {
			if c != leader && applied[c.id] != last {
				return false
			}
		}
		return true
	})
	var dead *testNode
	for _, m := range leader.members.Members() {
		if c := w.nodes[m.ID]; c != leader {
			dead = c
			break
		}
	}
	w.kill(dead)
	w.until("its silence to be noticed", func() bool {
		return len(leader.members.Successors()) == 1 || leader.raft.State() != raft.Leader
	})
	ctx := w.ctx()
	w.until("another leader", func() bool {
		// On a busy host, the successor might not be elected within Raft's timeout, or this node
		// might be reelected.
		_ = leader.Transfer(ctx)
		id, _ := leader.Leader()
		return id != "" && id != leader.id && id != dead.id
	})
}

// withStuckDisk returns a follower that responds, but whose disk hangs until the test ends.
func (w *testCluster) withStuckDisk() (leader, slow *testNode) {
	leader, slow = w.leaderAndFollower()
	p := w.open(leader, time.Minute)
	slow.disk.Lock()
	w.t.Cleanup(slow.disk.Unlock)
	w.do(leader, p.acquire("x", 0))
	w.until("its write to wait", slow.writing.Load)
	return leader, slow
}

// A voter responds, but its disk is hung. It is not asked to take over: a second request could
// block Raft, and the leader would refuse every command.
func TestTransferToANodeThatLags(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, slow := w.withStuckDisk()
	if err := leader.members.Transfer(w.ctx(), slow.id); !errors.Is(err, membership.ErrNoSuccessor) &&
		leader.raft.State() == raft.Leader {
		t.Errorf("got %v; want ErrNoSuccessor", err)
	}
}

func TestTransferWithoutASuccessor(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader := w.leader()
	for _, c := range w.all() {
		if c != leader {
			w.kill(c)
		}
	}
	w.until("silence", func() bool { return len(leader.members.Successors()) == 0 })
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if err := leader.Transfer(ctx); err == nil && leader.raft.State() == raft.Leader {
		t.Error("no error without a successor")
	}
}

// A stopping node completes its pending commands, rejects new ones, and remains a member.
func TestCloseCompletesPendingCommands(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, stops := w.leaderAndFollower()
	p := w.open(leader, time.Minute)
	for _, c := range []*testNode{leader, stops} { // either could respond
		c.stateMachine.mu.Lock()
	}
	taken := w.submit(stops, p.acquire("n", 0))
	w.until("the command to wait", func() bool { return stops.Metrics().Pending > 0 })
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // as after SIGTERM, which must not make Close abrupt
	stopped := make(chan error, 1)
	go func() { stopped <- stops.Node.Close(ctx) }()
	w.until("it to say that it stops", func() bool { return errors.Is(stops.Health(), lockapi.ErrClosed) })
	w.until("it to refuse", func() bool { // it may accept a few more first
		got := w.submit(stops, p.acquire("m", 0)).responses()
		return len(got) > 0 && errors.Is(got[0].err, lockapi.ErrClosed) && !errors.Is(got[0].err, lockapi.ErrUnknown)
	})
	select {
	case <-stops.Done():
		t.Error("ended with a command unanswered")
	default:
	}
	for _, c := range []*testNode{leader, stops} {
		c.stateMachine.mu.Unlock()
	}
	if got := taken.response(); got.err != nil || got.result.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", got)
	}
	assert.NoError(t, <-stopped)
	if got := len(leader.members.Members()); got != 3 || !leader.isVoter(stops.id) {
		t.Errorf("%d members", got)
	}
}

// Commands that cannot complete fail with ErrUnknown when the context ends, not before.
func TestCloseEndsWithItsContext(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	stops := w.follower()
	p := w.open(w.leader(), time.Minute)
	for _, c := range w.all() {
		if c != stops {
			w.kill(c)
		}
	}
	w.until("the leader to be missed", stops.hasNoRoute)
	a := w.submit(stops, p.acquire("n", 0))
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	assert.NoError(t, stops.Node.Close(ctx))
	if got := a.response().err; ctx.Err() == nil || !errors.Is(got, lockapi.ErrClosed) ||
		errors.Is(got, lockapi.ErrUnknown) {
		t.Errorf("got %+v; want ErrClosed once the context has ended, and not ErrUnknown", a.responses())
	}
}

// Without a quorum, a command never completes. A deferred Close must still return.
func TestCloseIsBounded(t *testing.T) {
	kit.Large(t)
	w := newTestCluster(t, 2, nil)
	leader, stops := w.leaderAndFollower()
	p := w.open(leader, time.Minute)
	w.kill(leader)
	w.until("the leader to be missed", stops.hasNoRoute)
	pending := w.submit(stops, p.acquire("n", 0))
	assert.NoError(t, stops.Node.Close(context.Background()))
	assert.ErrorIs(t, pending.response().err, lockapi.ErrClosed)
	assert.NoError(t, stops.Node.Close(context.Background()), "a second Close")
}

// A servedNode is a node whose port clients use.
type servedNode struct {
	*testNode
	service *service.Service
	rpc     *rpc.Server
}

func (w *testCluster) serve(id string) *servedNode {
	over, err := service.New(w.nodes[id].internal(), service.Options{})
	require.NoError(w.t, err)
	s := &servedNode{testNode: w.nodes[id], service: over, rpc: rpc.New(&host.Host{Service: over}, rpc.Options{})}
	go s.rpc.Serve(s.port.Listener(transport.GRPC))
	return s
}

// stop shuts the node down as lockd serve does.
func (s *servedNode) stop(w *testCluster) {
	ctx := w.ctx()
	w.until("a transfer", func() bool { return s.Transfer(ctx) == nil }) // may need several attempts on a busy host
	if err := s.rpc.Shutdown(ctx); err != nil {
		w.t.Errorf("%s: got %v; want no error", s.id, err)
	}
	if err := errors.Join(s.service.Close(ctx), s.Node.Close(ctx)); err != nil {
		w.t.Errorf("%s: got %v; want no error", s.id, err)
	}
	s.port.Close()
	w.mu.Lock()
	s.testNode.Node = nil
	w.mu.Unlock()
}

// All nodes, including the leader, restart one at a time while clients work through all three. No
// client sees an error or loses a lock.
func TestRollingRestart(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	ids := []string{"a", "b", "c"}
	nodes := make(map[string]*servedNode)
	var endpoints []string
	for _, id := range ids {
		nodes[id] = w.serve(id)
		endpoints = append(endpoints, w.nodes[id].address)
	}
	t.Cleanup(func() {
		for _, s := range nodes {
			s.rpc.Close()
			_ = s.service.Close(context.Background())
		}
	})
	ctx, cancel := context.WithCancel(context.Background())
	var rounds [6]atomic.Int64
	var workers sync.WaitGroup
	for i := range rounds {
		near := slices.Concat(endpoints[i%3:], endpoints[:i%3])
		b, err := remote.Open(near, remote.Options{Spread: i%2 == 0})
		require.NoError(t, err)
		client, err := lockapi.New(b, lockapi.Options{TTL: time.Minute}) // renewals can be slow on a busy host
		require.NoError(t, err)
		workers.Go(func() {
			defer b.Close()
			if err := work(ctx, client, i, &rounds[i]); err != nil {
				t.Errorf("client %d, after %d rounds: %v", i, rounds[i].Load(), err)
			}
		})
	}
	progress := func() {
		var before [len(rounds)]int64
		for i := range rounds {
			before[i] = rounds[i].Load()
		}
		w.until("all clients to get on", func() bool {
			for i := range rounds {
				if rounds[i].Load() < before[i]+3 && !t.Failed() {
					return false
				}
			}
			return true
		})
	}
	first := w.leader().id
	slices.SortFunc(ids, func(a, b string) int { // the leader is the second of three
		return map[bool]int{true: 1}[a == first] - map[bool]int{true: 1}[b == first]
	})
	for _, id := range []string{ids[0], ids[2], ids[1]} {
		progress()
		nodes[id].stop(w)
		progress()
		w.restart(w.nodes[id])
		w.ready(w.nodes[id])
		nodes[id] = w.serve(id)
	}
	progress()
	cancel()
	workers.Wait()
}

// work holds one lock all the time, and repeatedly acquires another one in turn with other clients,
// until ctx ends.
func work(ctx context.Context, client *lockapi.Client, i int, rounds *atomic.Int64) error {
	first, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	kept, err := client.Mutex(fmt.Sprintf("kept-%d", i)).Acquire(first)
	if err != nil {
		return err
	}
	for ; ctx.Err() == nil; rounds.Add(1) {
		if err := oneRound(client.Mutex(fmt.Sprintf("shared-%d", i%2))); err != nil {
			return err
		}
	}
	if !kept.Valid() {
		return fmt.Errorf("lost what it kept: %w", kept.Err())
	}
	last, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	return errors.Join(kept.Release(last), client.Close(last))
}

// oneRound acquires and releases a lock. Each round has a time limit of its own, since all of them
// together may take long.
func oneRound(m *lockapi.Mutex) error {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	g, err := m.Acquire(ctx)
	if err != nil {
		return err
	}
	return g.Release(ctx)
}

func TestCloseEndsReadersOfChanges(t *testing.T) {
	n := openEmpty(t, Config{})
	changes, err := n.internal().Follow(0)
	require.NoError(t, err)
	defer changes.Close()
	require.NoError(t, n.Abort())
	now, cancel := context.WithCancel(t.Context())
	cancel() // so that no read blocks
	_, err = changes.Next(now, nil)
	assert.ErrorIs(t, err, backend.ErrClosed, "locks")
	_, err = n.internal().KeyspaceEvents(now, 1<<40, nil)
	assert.ErrorIs(t, err, backend.ErrClosed, "keys")
	assert.NoError(t, n.internal().Diagnose(), "a closed node has no outage")
}
