package spec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A cluster is the system of takeover.pml: two nodes' leaderships, with their goroutines, and one
// log. A tick is clock.Interval.
type cluster struct {
	t           *testing.T
	machine     *machine.Machine
	index, term uint64
	nodes       [2]node
	proposers   []*proposer

	time api.Instant             // real time
	sent map[api.Key]api.Instant // of each command
	lead api.Instant             // the highest sent - at of any command
}

type node struct {
	*leader.Leadership
	gains chan bool
	heard atomic.Pointer[clock.Reading]
}

// A proposer is a real one, whose clock and entries the trace controls.
type proposer struct {
	*leader.Proposer
	node     int
	host     atomic.Int64 // its time.Duration
	inFlight chan proposal
}

type proposal struct {
	entry []byte
	done  chan *machine.Applied // nil if the entry is lost
}

func newCluster(t *testing.T) system {
	c := &cluster{t: t, term: 1, sent: make(map[api.Key]api.Instant)}
	c.machine = machine.New(machine.Options{
		Callers: noCallers{}, Subs: machine.NewSubscriptions(), SnapshotBytes: 1 << 30, Logger: discard,
		Fail: func(err error) { t.Error(err) }, Failed: func() bool { return false }, Journal: func(fsm.Check) {},
	})
	c.machine.SetProposing(true)
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	for n := range c.nodes {
		c.nodes[n].gains = make(chan bool)
		c.nodes[n].heard.Store(new(clock.Reading))
		l := leader.NewLeadership(t.Context(), "self", "", func() (id, address string) { return "", "" })
		proposers := leader.Proposers{New: func() *leader.Proposer { return c.newProposer(n) }, OnEnd: func() {}}
		c.nodes[n].Leadership = l
		tasks.Go(func() { l.Watch(proposers, c.nodes[n].gains, nil, t.Context().Done()) })
		tasks.Go(func() { l.Run(proposers) })
		context.AfterFunc(t.Context(), l.Stop)
	}
	return c
}

var discard = slog.New(slog.DiscardHandler)

func (c *cluster) newProposer(n int) *leader.Proposer {
	p := &proposer{node: n, inFlight: make(chan proposal, 2)}
	p.Proposer = leader.NewProposer(leader.Options{
		Machine: sharedMachine{c.machine}, HeartbeatTimeout: time.Hour, Logger: discard,
		Now:         func() time.Duration { return time.Duration(p.host.Load()) },
		LastReading: func() clock.Reading { return *c.nodes[n].heard.Load() },
		Propose:     func(entry []byte) func() (machine.Applied, error) { return p.propose(c.t.Context(), entry) },
		Forming:     func() bool { return false },
		OnAwaited:   func(api.Index, api.Term) {},
	})
	c.proposers = append(c.proposers, p)
	return p.Proposer
}

func (p *proposer) propose(ctx context.Context, entry []byte) func() (machine.Applied, error) {
	done := make(chan *machine.Applied, 1)
	p.inFlight <- proposal{entry, done}
	return func() (machine.Applied, error) {
		select {
		case applied := <-done:
			if applied != nil {
				return *applied, nil
			}
		case <-ctx.Done():
		}
		return machine.Applied{}, raft.ErrLeadershipLost
	}
}

func (c *cluster) step(action string, args []int) error {
	defer synctest.Wait()
	switch action {
	case "elect":
		c.term++
	case "start":
		c.nodes[args[0]].gains <- true
	case "tick":
		for i, p := range c.proposers {
			if args[0]>>i&1 == 0 {
				p.host.Add(int64(clock.Interval))
			}
		}
		c.time += api.Instant(clock.Interval)
		time.Sleep(clock.Interval)
	case "hear":
		reading := c.proposers[args[0]].Reading()
		c.nodes[args[1]].heard.Store(&reading)
	case "propose", "join":
		return c.put(c.proposers[args[0]])
	case "commit":
		return c.commit(c.proposers[args[0]])
	case "lose":
		p := c.proposers[args[0]]
		c.nodes[p.node].gains <- false
		(<-p.inFlight).done <- nil
	case "snapshot":
		var snapshot bytes.Buffer
		_, err := c.machine.View().WriteTo(&snapshot)
		require.NoError(c.t, err)
		require.NoError(c.t, c.machine.Restore(io.NopCloser(&snapshot)))
	default:
		c.t.Fatalf("unknown action %q", action)
	}
	return nil
}

// put gives a proposer a command, which must end up in its only entry in flight.
func (c *cluster) put(p *proposer) error {
	read := api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 1, Lo: uint64(len(c.sent))}}
	c.sent[read.Key()] = c.time
	p.Inbox.Put(read.Op, 0, api.AppendCommand(nil, &read))
	synctest.Wait()
	if len(p.inFlight) != 1 {
		return fmt.Errorf("%d entries are in flight", len(p.inFlight))
	}
	return nil
}

func (c *cluster) commit(p *proposer) error {
	if len(p.inFlight) == 0 {
		return errors.New("no entry is in flight")
	}
	next := <-p.inFlight
	c.index++
	applied, ok := c.machine.Apply(&raft.Log{Index: c.index, Term: c.term, Data: next.entry}).(*machine.Applied)
	require.True(c.t, ok, "the entry was not applied")
	for _, o := range applied.Outcomes {
		if sent, isRead := c.sent[o.Key]; isRead {
			c.lead = max(c.lead, sent-o.Result.At)
		}
	}
	next.done <- applied
	return nil
}

func (c *cluster) isSafe() bool { return c.machine.View().Now()+c.lead <= c.time }

func (c *cluster) state() string {
	const tick = api.Instant(clock.Interval)
	text := fmt.Sprintf("now=%d clocks=", c.machine.View().Now()/tick)
	for _, p := range c.proposers {
		var own api.Instant
		if c.nodes[p.node].Current().Proposer == p.Proposer {
			own = p.Reading().Time
		}
		text += fmt.Sprintf("%d,", own/tick)
	}
	return text
}

// A sharedMachine serves several proposers at a time.
type sharedMachine struct{ *machine.Machine }

func (sharedMachine) SetProposing(bool) {}

type noCallers struct{}

func (noCallers) Applied(api.Index, []api.Outcome, func(int) uint32, func() *fsm.View) error {
	return nil
}
func (noCallers) Restored(api.Index, func(api.Key) (api.Outcome, fsm.Found)) {}
func (noCallers) Respond(error)                                              {}
