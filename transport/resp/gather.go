package resp

import (
	"runtime"
	"sync"
	"time"
)

// A gatherer divides each identity's commands into batches. Identities never share one, because the
// leader divides its time among them by state machine command.
//
// This is a group commit: a log entry costs as much CPU time as a dozen commands, so under load a
// batch waits until it is as large as those in flight. Waiting for them to finish would halve
// the throughput where commits are slow.
type gatherer struct {
	mu         sync.Mutex // guards byIdentity, its values, and the members of their open batches
	byIdentity map[string]*gathering
}

// A gathering is the state of an identity that has batches.
type gathering struct {
	open     *batch        // the batch that new commands join, or nil
	start    chan struct{} // nil, or closed when that batch is due
	inFlight int           // commands in its other batches
}

// gather adds a call to its identity's next batch.
func (s *server) gather(x *call) {
	identity := x.identity()
	s.gatherer.mu.Lock()
	defer s.gatherer.mu.Unlock()
	g := s.gatherer.byIdentity[identity]
	if g == nil {
		g = new(gathering)
		s.gatherer.byIdentity[identity] = g
	}
	if g.open == nil {
		g.open = &batch{server: s, identity: identity}
		if !g.isDue() {
			g.start = make(chan struct{})
		}
		b, start := g.open, g.start
		s.workers.Go(func() {
			defer s.service.Panics.Contain(protocolName, nil)
			s.gatherer.run(g, b, start)
		})
	}
	g.open.members = append(g.open.members, x.entry)
	g.wake()
	if len(g.open.members) == batchMax {
		g.close()
	}
}

// isDue reports whether the open batch can start.
func (g *gathering) isDue() bool {
	return g.inFlight < gatherMin || len(g.open.members) >= min(g.inFlight, batchMax)
}

// wake starts the open batch if it is waiting and due.
func (g *gathering) wake() {
	if g.start != nil && g.isDue() {
		close(g.start)
		g.start = nil
	}
}

// close makes later commands join a new batch.
func (g *gathering) close() {
	g.inFlight += len(g.open.members)
	g.open, g.start = nil, nil
}

// run runs b once start, which can be nil, is closed.
func (all *gatherer) run(g *gathering, b *batch, start <-chan struct{}) {
	if start != nil {
		select {
		case <-start:
		case <-time.After(batchWaitMin):
		}
	}
	runtime.Gosched() // other connections might be ready to read
	all.mu.Lock()
	if g.open == b {
		g.close()
	}
	all.mu.Unlock()

	n := len(b.members)
	b.run()
	b.reply(sync.OnceFunc(func() { all.finish(b.identity, n) }))
}

// finish records that n of an identity's commands are no longer in flight.
func (all *gatherer) finish(identity string, n int) {
	all.mu.Lock()
	defer all.mu.Unlock()
	g := all.byIdentity[identity]
	g.inFlight -= n
	g.wake()
	if g.open == nil && g.inFlight == 0 {
		delete(all.byIdentity, identity)
	}
}
