package resp

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// A batch is what the connections of one identity have sent at about the same time, on different
// keys. One goroutine sends all its scripts to the worker, runs all its commands, and commits all
// their writes as one state machine command.
//
// Each command still has a round of its own, of which the batch only takes the steps that need no
// waiting. A command that needs anything else (the latest keys, a slow script, a second attempt)
// leaves the batch, and its own goroutine continues the round from there. So whatever one command
// does, it delays the others by at most batchWait per step, and one commit.
type batch struct {
	server   *server
	identity string
	members  []*entry
	writes   []api.Write
	size     int           // total bytes in writes
	took     time.Duration // CPU time of the members
}

// A progress says how far a batch has taken a round.
type progress uint8

const (
	_         progress = iota
	started            // the script of its attempt is on its way to the worker
	executed           // it has its reply and its writes
	committed          // it only has to reply
	failed             // see round.failure
)

// A failure is the response to writes that are not known to be committed.
type failure struct {
	result api.Result
	err    error
}

// batchWait returns how long a batch waits for the scripts or the replies of n commands.
func batchWait(n int) time.Duration { return batchWaitMin + time.Duration(n)*batchWaitPerCommand }

// mayBatch reports whether the first attempt of a call that has just entered the key queues can be
// part of a batch.
func (x *call) mayBatch() bool {
	e := x.entry
	return e.wake == nil && len(e.group) == 1 && len(e.keys) == len(x.names) && e.attempt == nil &&
		x.batchable && !x.readOnly && x.mayShare() && x.arrived.UnixMilli() >= x.conn.unbatchedUntil.Load()
}

// run takes the members as far as they can go together.
func (b *batch) run() {
	defer b.server.service.Panics.Contain(protocolName, func() { b.fail(api.Result{}, errPanicked) })
	b.retain(func(m *entry) bool { return !b.server.queue.isAwaited(m) }) // its round will have more members
	b.runScripts()
	b.writes = make([]api.Write, 0, len(b.members))
	b.retain(b.execute)
	if len(b.members) > 0 {
		b.send()
	}
}

// retain lets the members for which stays returns false continue on their own.
func (b *batch) retain(stays func(*entry) bool) {
	// This is deferred because, after a panic, fail must find exactly the members that have not
	// left.
	defer func() { b.members = slices.DeleteFunc(b.members, func(m *entry) bool { return m == nil }) }()
	for i, m := range b.members {
		if !stays(m) {
			b.members[i] = nil
			b.server.workers.Go(m.run)
		}
	}
}

// runScripts begins each member's round, and gets the results of all scripts in one exchange.
func (b *batch) runScripts() {
	var scripts script.Batch
	defer scripts.Close()
	b.retain(func(m *entry) bool {
		r := m.newRound()
		if m.lua == nil {
			return true
		}
		a := r.newAttempt(m, workMax)
		if !b.server.scripts.Start(m.ctx, &scripts, m.lua, &a.tx, a.peek) {
			return false
		}
		m.attempt, r.progress = a, started
		return true
	})
	scripts.Send(batchWait(len(b.members)))
	b.retain(func(m *entry) bool { return m.lua == nil || scripts.Await(m.lua) })
}

// execute runs a member, and reports whether its writes have joined the batch.
func (b *batch) execute(m *entry) bool {
	r := &m.round
	if b.took > roundTime {
		return false
	}
	ran := r.run(m)
	b.took += r.took - m.scriptTime()
	if !ran {
		r.progress = 0
		return false
	}
	r.progress = executed
	if !r.isIndependent() || b.size+r.size > roundSizeMax || len(b.writes)+len(r.writes) > api.WritesMax {
		return false
	}
	b.writes = append(b.writes, r.writes...)
	b.size += r.size
	return true
}

// scriptTime returns the part of the entry's last attempt that a worker has spent.
func (e *entry) scriptTime() time.Duration {
	if e.lua == nil {
		return 0
	}
	return e.lua.Took
}

// isIndependent reports whether the round is ready to commit, and other keys' writes cannot affect
// it. Keys that share a waiter can affect each other, and any key can affect a listing.
func (r *round) isIndependent() bool {
	return r.changes && !r.needsLatest && !slices.ContainsFunc(r.keys, func(k *roundKey) bool { return k.awaited }) &&
		!slices.ContainsFunc(r.writes, func(w api.Write) bool { return w.Kind == api.WriteListing })
}

// send commits the members' writes. If that definitely fails, each member sends its own writes
// again, so that only the one at fault sees a rejection. The others must not rerun: by now, a
// release could find its client's next hold.
func (b *batch) send() {
	ctx := &commit{b.members[0].ctx, b.members}
	result, err := b.server.service.Agent.Write(ctx, b.identity, b.writes, earliestExpiry(b.members))
	switch {
	//fault:rejected-batch-succeeds true
	case err == nil && result.Status == api.StatusOK:
		tokens := tokensOf(result)
		for i, m := range b.members {
			tokens = m.round.committed(result.Index, tokens, b.members[i:i+1])
			m.round.progress = committed
		}
	//fault:unknown-batch-is-resent false
	case errors.Is(err, backend.ErrUnknown) || err == nil && len(b.members) == 1:
		b.fail(result, err)
	case err == nil:
		for _, m := range b.members {
			m.round.wasSent = true
		}
	}
}

// fail makes a failure of the batch that of each member.
func (b *batch) fail(result api.Result, err error) {
	f := &failure{result, err}
	for _, m := range b.members {
		m.round.progress, m.round.failure = failed, f
	}
}

// reply sends the replies of the committed members, and lets the others continue on their own. If a
// client is slow to accept its reply, the remaining members get goroutines too. reply calls done
// at least once, within batchWait.
func (b *batch) reply(done func()) {
	defer done()
	if len(b.members) == 1 {
		done()
		b.members[0].run()
		return
	}
	b.retain(func(m *entry) bool { return m.round.progress == committed })
	pending := make(chan *entry, len(b.members))
	for _, m := range b.members {
		pending <- m
	}
	close(pending)
	b.members, b.writes = nil, nil // a blocked write must not keep them in memory
	timer := time.AfterFunc(batchWait(len(pending)), func() {
		done()
		for m := range pending {
			b.server.workers.Go(m.run)
		}
	})
	defer timer.Stop()
	for m := range pending {
		m.run()
	}
}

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
