package workload

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// run performs random operations until the session ends, an outcome is unknown, or the client
// simulates a crash.
func (s *session) run(ctx context.Context) {
	c := s.client
	for ctx.Err() == nil {
		c.switchBackend()
		alive := true
		switch n := c.rng.IntN(100); {
		case c.load.Detach && c.rng.IntN(3) == 0:
			alive = s.useTicket(ctx)
		case n < 40 || n < 70 && len(s.held) == 0:
			alive = s.acquire(ctx)
		case n < 70:
			alive = s.release(ctx)
		case n < 85 && !c.separate:
			alive = s.inspect(ctx)
		case n < 90 && len(s.held) > 0 && c.stores:
			alive = s.store(ctx)
		case n < 93:
			alive = s.renew(ctx)
		case n < 95: // a late renewal
			wait.For(ctx, nil, time.Duration(s.ttl)*time.Duration(c.rng.IntN(150))/100)
		case n < 97: // a crash
			return
		case n < 98:
			s.close(ctx)
			return
		case n < 99:
			alive = s.releaseForeign(ctx)
		default:
			wait.For(ctx, nil, time.Duration(c.rng.IntN(20))*time.Millisecond)
		}
		if !alive {
			return
		}
		if rest := c.load.Rest; rest > 0 && c.rng.IntN(burst) == 0 {
			wait.For(ctx, nil, time.Duration(c.rng.Int64N(int64(2*burst*rest))))
		}
	}
}

// burst is the average number of operations between rests.
const burst = 16

// randomWants picks one or two names to acquire.
func (s *session) randomWants() (wants []api.LockSpec) {
	l, rng := s.client.load, s.client.rng
	round := ""
	if l.RenameEvery > 0 {
		round = fmt.Sprintf("/%d", l.record.Now()/int64(l.RenameEvery))
	}
	name := l.Names[rng.IntN(len(l.Names))]
	all := []string{name.Name}
	if len(name.Together) > 0 && rng.IntN(3) == 0 {
		all = append(all, name.Together[rng.IntN(len(name.Together))])
	}
	for _, one := range all {
		what := l.Names[slices.IndexFunc(l.Names, func(n Name) bool { return n.Name == one })]
		switch {
		case what.Limit > 0:
			wants = append(wants, backend.Permits(one+round, 1+rng.IntN(what.Limit), what.Limit))
		case what.Shared && rng.IntN(2) == 0:
			wants = append(wants, backend.Shared(one+round))
		default:
			wants = append(wants, backend.Exclusive(one+round))
		}
	}
	return wants
}

// randomOwner picks one of the session's two owners. They take locks in any order, so they are
// marked as generated: nodes would otherwise warn of potential deadlocks for a day after the test.
func (s *session) randomOwner() string {
	return fmt.Sprint(admin.OwnerPrefix, 1+s.client.rng.IntN(2))
}

func (s *session) acquire(ctx context.Context) (alive bool) {
	c := s.client
	wants := s.randomWants()
	cmd := s.numbered(api.Command{Op: api.OpAcquire, Specs: wants, Owner: s.randomOwner()})
	op := history.Op{Kind: history.Acquire, Session: s.recorded, Owner: cmd.Owner, Wants: LockSpecs(wants)}
	if c.rng.IntN(2) == 0 {
		cmd.Wait = api.Duration(c.load.Wait)
		op.Wait = int64(c.load.Wait)
	}
	recorded := c.call(op)
	waitCtx, cancel := ctx, func() {}
	if cmd.Wait > 0 && c.rng.IntN(8) == 0 { // give up early, possibly before a node has the acquire
		waitCtx, cancel = context.WithTimeout(ctx, time.Duration(c.rng.Int64N(int64(cmd.Wait))>>c.rng.IntN(12)))
	}
	defer cancel()
	r, err := c.sendWithRetry(waitCtx, s, cmd)
	if err == nil && r.Status == api.StatusQueued {
		if r.Order > 0 { // a response to a duplicate has no queue position
			recorded.Queued = c.position(r)
		}
		r, err = s.awaitGrant(waitCtx, cmd.Seq)
	}
	if err != nil && waitCtx.Err() != nil && ctx.Err() == nil {
		return s.abandon(ctx, recorded, cmd.Seq)
	}
	if err == nil && r.Status == api.StatusOK {
		s.keep(recorded, r, wants, ticket{})
	}
	return c.record(recorded, r, err) && r.Status != api.StatusSessionGone
}

// keep adds a grant to its acquire's record, and to those that the session holds.
func (s *session) keep(acquire *history.Op, r api.Result, specs []api.LockSpec, resumed ticket) {
	SetGrant(acquire, r)
	acquire.TokenOrder = tokenOrders[s.client.backend().Capabilities().Tokens]
	s.held = append(s.held, held{r.Grant, specs, acquire.Wants, acquire.Tokens, resumed})
	s.client.load.lastGrant.Store(uint64(r.Grant))
}

// abandon withdraws the acquire with sequence number seq, which might not have arrived yet.
func (s *session) abandon(ctx context.Context, acquire *history.Op, seq api.Seq) (alive bool) {
	c := s.client
	c.switchBackend()
	cmd := s.numbered(api.Command{Op: api.OpAbandon, Target: seq})
	cmd.Mark = seq // the acquire got no response
	r, err := c.sendWithRetry(ctx, s, cmd)
	acquire.Queued = nil // its position no longer matters
	if err != nil {
		c.load.record.Return(acquire, history.Unknown, history.Abandoned)
		return false
	}
	if r.Status == api.StatusOK {
		r.Status = api.StatusAbandoned
	}
	return c.record(acquire, r, err) && r.Status != api.StatusSessionGone
}

func (s *session) release(ctx context.Context) (alive bool) {
	c := s.client
	at := c.rng.IntN(len(s.held))
	h := s.held[at]
	if c.rng.IntN(6) > 0 { // otherwise release the grant again later
		s.held = slices.Delete(s.held, at, at+1)
	}
	frees := h.resumed.stage != 0 && c.rng.IntN(2) == 0
	op := c.call(history.Op{
		Kind: history.Release, Session: s.recorded, Grant: uint64(h.grant), Wants: h.wants, Frees: frees,
	})
	r, err := c.sendWithRetry(ctx, s, s.numbered(api.Command{Op: api.OpRelease, Grant: h.grant, Frees: frees}))
	return c.record(op, r, err) && r.Status != api.StatusSessionGone && s.redeliver(ctx, &h)
}

// store stores a unique value or clears the current one. The service must reject this for a
// non-exclusive lock.
func (s *session) store(ctx context.Context) (alive bool) {
	c := s.client
	h := held{}
	at := 0
	value := ""
	for range 4 { // look for an exclusive hold
		h = s.held[c.rng.IntN(len(s.held))]
		at = c.rng.IntN(len(h.wants))
		if h.wants[at].Mode == history.Exclusive {
			break
		}
	}
	if c.rng.IntN(8) > 0 {
		value = fmt.Sprintf("%d#%d", s.id, s.seq)
		c.load.remains.addValue(h.wants[at])
	}
	op := c.call(history.Op{
		Kind: history.Store, Session: s.recorded, Grant: uint64(h.grant), Wants: h.wants[at : at+1],
		Tokens: h.tokens[at : at+1], Value: value,
	})
	r, err := c.sendWithRetry(ctx, s, s.numbered(api.Command{
		Op: api.OpStore, Specs: []api.LockSpec{{Name: h.wants[at].Name}}, Body: value,
		Within: []api.GrantRef{(&agent.Beneficiary{Session: s.id, Secret: s.secret}).Ref(h.grant)},
	}))
	return c.record(op, r, err) && r.Status != api.StatusSessionGone
}

// releaseForeign tries to release the most recent grant of any session. The service must reject
// this unless the grant is this session's.
func (s *session) releaseForeign(ctx context.Context) (alive bool) {
	grant := api.GrantID(s.client.load.lastGrant.Load())
	if grant == 0 || slices.ContainsFunc(s.held, func(h held) bool { return h.grant == grant }) {
		return true
	}
	op := s.client.call(history.Op{Kind: history.Release, Session: s.recorded, Grant: uint64(grant)})
	r, err := s.client.sendWithRetry(ctx, s, s.numbered(api.Command{Op: api.OpRelease, Grant: grant}))
	return s.client.record(op, r, err) && r.Status != api.StatusSessionGone
}

func (s *session) renew(ctx context.Context) (alive bool) {
	s.renewal++
	op := s.client.call(history.Op{Kind: history.Renew, Session: s.recorded})
	r, err := s.client.sendWithRetry(ctx, s, api.Command{
		Op: api.OpRenew, Session: s.id, Seq: s.renewal, Seen: s.seen,
	})
	return s.client.record(op, r, err) && r.Status != api.StatusSessionGone
}

func (s *session) close(ctx context.Context) {
	op := s.client.call(history.Op{Kind: history.Close, Session: s.recorded})
	r, err := s.client.sendWithRetry(ctx, s, s.numbered(api.Command{Op: api.OpClose}))
	s.closed = err == nil // the end of the run can cancel the command
	s.client.record(op, r, err)
}

// inspect records the holders of a lock.
func (s *session) inspect(ctx context.Context) (alive bool) {
	c := s.client
	op := c.call(history.Op{Kind: history.Inspect, Name: s.randomWants()[0].Name})
	ctx, cancel := context.WithTimeout(ctx, c.load.Timeout)
	defer cancel()
	view, err := c.backend().Inspect(ctx, backend.Query{Name: op.Name})
	if err != nil { // a read has no effect, whatever its outcome
		c.load.record.Return(op, history.Fail, history.Unavailable)
		return true
	}
	if len(view.Locks) > 0 { // some services list only held locks
		op.Holders, op.Value = c.holders(view.Locks[0].Holders), view.Locks[0].Stored.Value
	}
	if view.Index != 0 {
		op.At = &history.Position{Index: uint64(view.Index)}
	}
	c.load.record.Return(op, history.OK, "")
	return true
}
