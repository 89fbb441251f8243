package raftpatch

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

// A slowNetwork delays what each node receives.
type slowNetwork struct {
	ctx    context.Context
	delays sync.Map // node ID -> time.Duration
}

func (n *slowNetwork) delay(to string) time.Duration {
	stored, _ := n.delays.Load(to)
	delay, _ := stored.(time.Duration)
	return delay
}

func (n *slowNetwork) attach(o *Options) {
	o.HeartbeatTimeout = testHeartbeat
	dial := o.Dial
	o.Dial = func(ctx context.Context, to member.ServerAddress) (*transport.Conn, error) {
		if handshake := n.delay(to.ID) + n.delay(o.Self.ID); handshake > 0 && !wait.For(ctx, nil, handshake) {
			return nil, ctx.Err()
		}
		c, err := dial(ctx, to)
		if err != nil {
			return nil, err
		}
		near, far := net.Pipe()
		go n.carry(far, c.Conn, to.ID)
		go n.carry(c.Conn, far, o.Self.ID)
		c.Conn = near
		return c, nil
	}
}

func (n *slowNetwork) carry(from, to net.Conn, receiver string) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 256)
	defer close(packets)
	go func() {
		defer to.Close()
		for p := range packets {
			if left := time.Until(p.due); left <= 0 || wait.For(n.ctx, nil, left) {
				_, _ = to.Write(p.data)
			}
		}
	}()
	for buffer := make([]byte, 4096); ; {
		size, err := from.Read(buffer)
		if err != nil {
			return
		}
		packets <- packet{slices.Clone(buffer[:size]), time.Now().Add(n.delay(receiver))}
	}
}

// trials is the number of clusters per test, since Raft's timers are random.
const trials = 5

// onSlowNetwork runs a test on settled clusters, in virtual time.
func onSlowNetwork(t *testing.T, test func(*testing.T, *slowNetwork, *testRafts)) {
	for range trials {
		synctest.Test(t, func(t *testing.T) {
			network := &slowNetwork{ctx: t.Context()}
			w := startRaftsWith(t, network.attach, "a", "b", "c")
			w.leader(w.all...)
			time.Sleep(4 * testHeartbeat)
			test(t, network, w)
		})
	}
}

// All packets to the leader are lost, but its own arrive.
func TestDeafLeaderSoonFallsSilent(t *testing.T) {
	var failovers []float64
	onSlowNetwork(t, func(t *testing.T, network *slowNetwork, w *testRafts) {
		old := w.leader(w.all...)
		term, began := old.CurrentTerm(), time.Now()
		network.delays.Store(old.id, time.Hour)
		follower := w.but(old)[0]
		var delayed time.Duration
		for last := began; follower.CurrentTerm() == term; last = follower.LastContact() {
			delayed = last.Sub(began)
			time.Sleep(testHeartbeat / 50)
		}
		if delayed > testHeartbeat*3/2 {
			t.Errorf("the leader kept a follower from campaigning for %v", delayed)
		}
		w.leader(w.but(old)...)
		failovers = append(failovers, float64(time.Since(began))/float64(testHeartbeat))
	})
	slices.Sort(failovers)
	t.Logf("failover in heartbeat timeouts: median %.2f, maximum %.2f", failovers[trials/2], failovers[trials-1])
}

// Raft sends one heartbeat at a time, so a round trip must stay well below the heartbeat timeout.
func TestLeaderSurvivesSuddenDelay(t *testing.T) {
	onSlowNetwork(t, func(t *testing.T, network *slowNetwork, w *testRafts) {
		leader := w.leader(w.all...)
		term := leader.CurrentTerm()
		for _, n := range w.all {
			network.delays.Store(n.id, testHeartbeat/4)
		}
		time.Sleep(15 * testHeartbeat)
		require.NoError(t, leader.Apply(nil, 0).Error())
		require.Equal(t, term, leader.CurrentTerm(), "there was an election")
	})
}

// Each broken connection in the pool costs a heartbeat. The leader must still reach a quorum within
// its lease.
func TestLeaderReconnectsWithinItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startRaftsWith(t, func(o *Options) { o.HeartbeatTimeout = testHeartbeat }, "a", "b", "c")
		leader := w.leader(w.all...)
		term := leader.CurrentTerm()
		for range 20 {
			for _, follower := range w.but(leader) {
				follower.trans.layer.Streams.closeIf(func(*raftStream) bool { return true })
			}
			require.NoError(t, leader.Apply(nil, 0).Error())
		}
		require.Equal(t, term, leader.CurrentTerm())
	})
}
