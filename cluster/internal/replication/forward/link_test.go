package forward

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

// A testLeader is the leader's end of a link's streams.
type testLeader struct {
	*Link
	mu    sync.Mutex
	at    Destination
	over  chan struct{} // closed when the leader changes
	dials []string
	ends  []*acceptedStream
	err   error  // returned by the next dials
	peer  string // ID of the responding node

	known   []Committed // commit notices that the link received
	events  []api.Outcome
	reading clock.Reading
}

type acceptedStream struct {
	conn     net.Conn
	commands []api.Command
	pings    int
}

// appliedUpTo returns a machine whose last entry has that index.
func appliedUpTo(index uint64) *machine.Machine {
	m := machine.New(machine.Options{
		Callers: New(clustertest.Clock()), Subs: machine.NewSubscriptions(), SnapshotBytes: 1 << 30,
		Failed: func() bool { return false }, Journal: func(fsm.Check) {}, Logger: slog.New(slog.DiscardHandler),
	})
	applyEmpty(m, index, fsm.Check{})
	return m
}

// applyEmpty applies an entry without commands, which carries the leader's check of an earlier one.
func applyEmpty(m *machine.Machine, index uint64, check fsm.Check) {
	m.Apply(&raft.Log{Index: index, Term: 1, Data: fsm.SealEntry(fsm.AppendEntryHeader(nil), 1, 0, 0, check, 0)})
}

func newTestLeader(heartbeatTimeout time.Duration) *testLeader {
	f := &testLeader{over: make(chan struct{})}
	f.elect("l")
	now := clustertest.Clock()
	f.Link = NewLink(Options{
		Pending: New(now), OnEvents: func(all []api.Outcome) { f.events = append(f.events, all...) },
		OnReading: func(r clock.Reading) { f.reading = r }, Dial: f.respond, OnMajorityClock: func(api.WallTime) {},
		OnCommitted: func(c Committed) { f.known = append(f.known, c) },
		Logger:      slog.New(slog.DiscardHandler), Now: now, HeartbeatTimeout: heartbeatTimeout,
		Machine: appliedUpTo(7),
	})
	return f
}

func (f *testLeader) leader() (Destination, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.at, f.over
}

func (f *testLeader) elect(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.over)
	f.peer, f.over = id, make(chan struct{})
	f.at = Destination{ID: id, Address: id + ":1"}
}

func (f *testLeader) respond(_ context.Context, address string) (*transport.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dials = append(f.dials, address)
	if f.err != nil {
		return nil, f.err
	}
	here, there := net.Pipe()
	end := &acceptedStream{conn: there}
	f.ends = append(f.ends, end)
	go func() {
		r := transport.NewFrameReader(there)
		for {
			kind, body, err := r.Read()
			if err != nil {
				return
			}
			f.mu.Lock()
			switch kind {
			case frameCommands:
				end.commands, _, _ = fsm.DecodeCommands(body, end.commands, nil)
			case framePing:
				end.pings++
			}
			f.mu.Unlock()
		}
	}()
	return &transport.Conn{Conn: here, Peer: transport.Identity{ID: f.peer}}, nil
}

// last returns the number of streams so far, and the newest one.
func (f *testLeader) last() (n int, end acceptedStream) {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.ends) == 0 {
		return 0, acceptedStream{}
	}
	return len(f.ends), *f.ends[len(f.ends)-1]
}

// start runs the link and returns a function that stops it.
func (f *testLeader) start() func() {
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	parts.Go(func() {
		for ctx.Err() == nil {
			to, changed := f.leader()
			term, done := wait.Until(ctx, changed)
			f.Run(term, to)
			<-term.Done()
			done()
		}
	})
	parts.Go(func() { f.Maintain(ctx) })
	synctest.Wait() // until the stream is open or has failed
	return func() {
		cancel()
		parts.Wait()
		for _, end := range f.ends {
			end.conn.Close()
		}
		synctest.Wait()
	}
}

func (f *testLeader) submitted(c *api.Command) *listener {
	l := &listener{}
	if _, err := f.Pending.Submit(nil, c, nil, l.respond); err != nil {
		panic(err)
	}
	return l
}

// Commands that a leader refuses are resent promptly, without waiting for a timeout.
func TestLinkResendsRefusedCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(300 * time.Millisecond)
		defer f.start()()
		f.submitted(clustertest.Release(1, 1))
		_, end := f.last()
		if len(end.commands) != 1 {
			t.Fatalf("%d commands sent", len(end.commands))
		}
		_ = transport.NewFrameWriter(end.conn).Write(frameRefused)
		time.Sleep(resendAfter / 8)
		_, end = f.last()
		if len(end.commands) != 2 {
			t.Errorf("%d commands sent after a refusal, want it twice", len(end.commands))
		}
	})
}

// Without a response or a new leader, a command is resent after resendAfter.
func TestLinkResendsLostCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(10 * time.Second)
		defer f.start()()
		f.submitted(clustertest.Release(1, 1))
		time.Sleep(resendAfter + pingMax)
		if n, end := f.last(); n != 1 || len(end.commands) != 2 {
			t.Errorf("%d streams, %d commands", n, len(end.commands))
		}
	})
}

// All pending commands go to the next leader, and onto each new stream.
func TestLinkFollowsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Second)
		defer f.start()()
		f.submitted(clustertest.Release(1, 1))
		n, end := f.last()
		end.conn.Close() // the stream breaks, the leader is the same
		time.Sleep(redialMin)
		if m, end := f.last(); m != n+1 || len(end.commands) != 1 {
			t.Fatalf("%d streams, %d commands on the new one", m, len(end.commands))
		}
		f.elect("m")
		time.Sleep(redialMin)
		if m, end := f.last(); m != n+2 || len(end.commands) != 1 || f.dials[len(f.dials)-1] != "m:1" {
			t.Fatalf("%d streams, %d commands on the new one, dialed %v", m, len(end.commands), f.dials)
		}
		f.elect("")
		synctest.Wait()
		if f.Pending.Route() != nil {
			t.Error("a route without a leader")
		}
	})
}

// The backlog for a leader may exceed a stream's queue.
func TestLinkSendsMoreThanAStreamHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Second)
		n, body := streamBytesMax/api.KeyspaceSizeMax+4, strings.Repeat("b", api.KeyspaceSizeMax)
		for i := range n {
			f.submitted(&api.Command{Op: api.OpKeyspace, Session: 1, Seq: api.Seq(i + 1), Body: body})
		}
		defer f.start()()
		time.Sleep(2 * resendAfter)
		streams, _ := f.last()
		arrived := make(map[api.Seq]bool)
		for _, end := range f.ends {
			for i := range end.commands {
				arrived[end.commands[i].Seq] = true
			}
		}
		if len(arrived) < n {
			t.Errorf("%d of %d commands have reached the leader, on %d streams", len(arrived), n, streams)
		}
	})
}

// The stream to a silent leader is closed, even if the connection is still open.
func TestLinkGivesUpASilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Second)
		defer f.start()()
		time.Sleep(silenceMax*f.HeartbeatTimeout - time.Millisecond)
		n, end := f.last()
		if n != 1 || float64(end.pings) < silenceMax*pingsPerTimeout-1 {
			t.Fatalf("%d streams, %d pings", n, end.pings)
		}
		sent := clock.Reading{Index: 3, Time: 5}
		pong := appendPong(nil, pong{reading: sent, alive: []string{"x"}})
		_ = transport.NewFrameWriter(end.conn).Write(framePong, pong)
		synctest.Wait()
		if alive := f.alive.Load(); alive == nil || len(*alive) != 1 || f.reading != sent {
			t.Errorf("alive: %v, reading: %v", alive, f.reading)
		}
		time.Sleep(f.HeartbeatTimeout)
		if n, _ := f.last(); n != 1 {
			t.Error("given up though it spoke")
		}
		time.Sleep(silenceMax * f.HeartbeatTimeout)
		if n, _ := f.last(); n != 2 {
			t.Errorf("%d streams after long silence, want a second", n)
		}
	})
}

func TestLinkBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Second)
		f.err = errors.New("no route to host")
		defer f.start()()
		time.Sleep(time.Minute)
		synctest.Wait()
		f.mu.Lock()
		n := len(f.dials)
		f.err = nil
		f.peer = "impostor"
		f.mu.Unlock()
		if n < 50 || n > 80 {
			t.Errorf("%d dials in a minute, want about one a second", n)
		}
		time.Sleep(redialMax)
		synctest.Wait()
		if f.stream.Load() != nil {
			t.Error("speaks with another node than the leader")
		}
		f.mu.Lock()
		f.peer = "l"
		f.mu.Unlock()
		time.Sleep(2 * redialMax)
		synctest.Wait()
		if f.stream.Load() == nil {
			t.Error("no stream to the leader")
		}
	})
}

func TestLinkClosesAnInvalidStream(t *testing.T) {
	for name, frame := range map[string]struct {
		kind transport.FrameType
		body []byte
	}{
		"outcomes that do not decode": {frameOutcomes, []byte{9, 9}},
		"a pong that does not":        {framePong, []byte{1, 1, 1, 0}},
		"a frame for a leader":        {frameCommands, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTestLeader(time.Second)
				defer f.start()()
				n, end := f.last()
				_ = transport.NewFrameWriter(end.conn).Write(frame.kind, frame.body)
				time.Sleep(redialMin)
				if m, _ := f.last(); m != n+1 {
					t.Errorf("%d streams, want a new one", m)
				}
			})
		})
	}
}

func outcomeBytes(o *api.Outcome, sum uint32) []byte {
	s := &Stream{}
	s.Return(o, sum, o.Result.Index)
	return s.queue[0].body
}

func TestLinkTakesOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Second)
		defer f.start()()
		c := clustertest.Release(1, 1)
		l := f.submitted(c)
		_, end := f.last()
		answer := responseTo(c, api.Result{Status: api.StatusOK, Index: 3, Order: 1})
		event := api.Outcome{
			Kind: api.OutcomeLoss, Pos: -1, Event: 1, Key: api.Key{Class: api.ClassSeq, Session: 1},
			Result: api.Result{Status: api.StatusMaxHold, Index: 3, Order: 2},
		}
		other := answer
		other.Result.Status = api.StatusNotHeld // the result of another command
		body := slices.Concat(outcomeBytes(&other, 1), outcomeBytes(&answer, api.Sum(api.AppendCommand(nil, c))),
			outcomeBytes(&event, 0))
		_ = transport.NewFrameWriter(end.conn).Write(frameOutcomes, body)
		synctest.Wait()
		if len(l.all) != 1 || l.all[0].result != answer.Result {
			t.Errorf("got %+v; want the leader's response, once", l.all)
		}
		if len(f.events) != 3 || f.events[2] != event {
			t.Errorf("events: %+v", f.events)
		}
	})
}

// A node with a mismatch drops the leader's outcomes. The commands stay pending.
func TestMuteLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Second)
		applyEmpty(f.Machine, 8, fsm.Check{Index: 7, Hash: 1})
		require.NotNil(t, f.Machine.Mismatch(), "want a mismatch after an entry with a wrong hash")
		defer f.start()()
		c := clustertest.Release(1, 1)
		l := f.submitted(c)
		_, end := f.last()
		answer := responseTo(c, api.Result{Status: api.StatusOK, Index: 3, Order: 1})
		_ = transport.NewFrameWriter(end.conn).Write(frameOutcomes, outcomeBytes(&answer, api.Sum(api.AppendCommand(nil, c))))
		synctest.Wait()
		if len(l.all) != 0 || len(f.events) != 0 || f.Pending.outstanding() != 1 {
			t.Errorf("answers %+v, events %+v, %d pending", l.all, f.events, f.Pending.outstanding())
		}
	})
}

func TestLinkDeliversEachFrameOnce(t *testing.T) {
	f := newTestLeader(time.Hour)
	o := responseTo(clustertest.Release(1, 1), api.Result{Status: api.StatusOK, Index: 3, Order: 1})
	for range 2 {
		require.NoError(t, f.handleFrame(frameOutcomes, outcomeBytes(&o, 1)))
	}
	if len(f.events) != 2 {
		t.Errorf("%d outcomes from two frames", len(f.events))
	}
}
