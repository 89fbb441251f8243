package workload

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
)

// ticketsKept is how many of the latest tickets clients present. Most of them have ended.
const ticketsKept = 4

// A ticket resumes the parked grant of a stage. Only the stage is recorded.
type ticket struct {
	specs  []api.LockSpec
	key    string
	number api.Stage // among the tickets with its key
	stage  uint64
}

// names returns the ticket's locks as a detach and a finish have them.
func (t *ticket) names() (names []api.LockSpec) {
	for _, spec := range t.specs {
		names = append(names, api.LockSpec{Name: spec.Name})
	}
	return names
}

// newTicket returns a ticket with a new key, and without a stage.
func newTicket(specs []api.LockSpec) ticket {
	var key [16]byte
	_, _ = rand.Read(key[:])
	t := ticket{specs: specs, key: hex.EncodeToString(key[:])}
	if len(specs) > 1 || specs[0].Mode != api.Exclusive {
		t.number = 1
	}
	return t
}

// tickets are those that the clients of a Load share.
type tickets struct {
	mu     sync.Mutex // guards the fields below
	latest [ticketsKept]ticket
	stages uint64
	keys   map[string]uint64 // the first stage of each key, by the key's hash
}

// issue gives a ticket a new stage. Others can present it at once, and so race with its detach.
func (all *tickets) issue(t ticket) ticket {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.stages++
	if all.keys == nil {
		all.keys = make(map[string]uint64)
	}
	if t.stage == 0 {
		all.keys[api.HashHoldKey(t.key)] = all.stages
	}
	t.stage = all.stages
	all.latest[t.stage%ticketsKept] = t
	return t
}

func (all *tickets) at(i int) ticket {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.latest[i]
}

// firstStage returns the first stage of the key that a parked grant's owner shows, or 0.
func (all *tickets) firstStage(owner string) uint64 {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.keys[api.ParseDetached(owner).KeyHash]
}

// useTicket detaches one of the session's grants, or presents a recent ticket.
func (s *session) useTicket(ctx context.Context) (alive bool) {
	rng := s.client.rng
	if len(s.held) > 0 && rng.IntN(2) == 0 {
		return s.detachGrant(ctx)
	}
	switch t := s.client.load.tickets.at(rng.IntN(ticketsKept)); {
	case t.stage == 0:
		return true
	case rng.IntN(8) == 0:
		return s.finish(ctx, t)
	default:
		return s.resume(ctx, t)
	}
}

// detachGrant detaches any grant, or hands off a resumed one. The service must refuse a re-entry.
func (s *session) detachGrant(ctx context.Context) (alive bool) {
	c := s.client
	at := c.rng.IntN(len(s.held))
	h := s.held[at]
	t := newTicket(h.specs)
	if h.resumed.stage != 0 && c.rng.IntN(3) > 0 {
		t = h.resumed
		t.number++
	}
	follows := t.stage
	t = c.load.tickets.issue(t)
	maxHold := time.Millisecond + time.Duration(c.rng.Int64N(int64(c.load.TTL/2))).Truncate(time.Millisecond)
	op := c.call(history.Op{
		Kind: history.Detach, Session: s.recorded, Grant: uint64(h.grant), Wants: h.wants, Stage: t.stage,
		MaxHold: int64(maxHold), Parks: true, Follows: follows,
	})
	r, err := c.sendWithRetry(ctx, s, s.numbered(api.Command{
		Op: api.OpDetach, Grant: h.grant, Specs: t.names(), HoldKey: t.key, Stage: t.number, MaxHold: api.Duration(maxHold),
	}))
	if err == nil && r.Status == api.StatusOK {
		if len(h.specs) == 1 { // the response does not say in which order a set's tokens are
			op.Tokens = []uint64{uint64(r.Token)}
		}
		if c.rng.IntN(6) > 0 { // otherwise use the ended grant again later
			s.held = slices.Delete(s.held, at, at+1)
		}
	}
	return c.record(op, r, err) && r.Status != api.StatusSessionGone && s.redeliver(ctx, &h)
}

// redeliver often presents the ticket of a resumed grant that has just ended. That shows what the
// end has done to the ticket, before its deadline can.
func (s *session) redeliver(ctx context.Context, ended *held) (alive bool) {
	return ended.resumed.stage == 0 || s.client.rng.IntN(2) == 0 || s.resume(ctx, ended.resumed)
}

func (s *session) resume(ctx context.Context, t ticket) (alive bool) {
	c := s.client
	cmd := s.numbered(api.Command{
		Op: api.OpAcquire, Specs: t.specs, Owner: s.randomOwner(), Resume: true, HoldKey: t.key, Stage: t.number,
	})
	op := c.call(history.Op{
		Kind: history.Acquire, Session: s.recorded, Owner: cmd.Owner, Wants: LockSpecs(t.specs), Stage: t.stage,
	})
	r, err := c.sendWithRetry(ctx, s, cmd)
	if err == nil && r.Status == api.StatusOK {
		s.keep(op, r, t.specs, t)
	}
	if !c.record(op, r, err) || r.Status == api.StatusSessionGone {
		return false
	}
	if op.Status == history.OK && c.rng.IntN(4) == 0 { // the queue gives up while this worker runs
		return s.finish(ctx, t)
	}
	return true
}

func (s *session) finish(ctx context.Context, t ticket) (alive bool) {
	c := s.client
	op := c.call(history.Op{Kind: history.Finish, Session: s.recorded, Wants: LockSpecs(t.specs), Stage: t.stage})
	r, err := c.sendWithRetry(ctx, s, s.numbered(api.Command{
		Op: api.OpFinish, Specs: t.names(), HoldKey: t.key, Stage: t.number,
	}))
	return c.record(op, r, err) && r.Status != api.StatusSessionGone
}

// holders converts what an inspection saw. A history's parked grants have a stage, and no owner.
func (c *client) holders(views []api.HolderView) []history.Holder {
	all := Holders(views)
	for i := range all {
		if !c.load.Detach || views[i].Session != api.ReservedSession {
			continue
		}
		if all[i].Owner, all[i].Stage = "", c.load.tickets.firstStage(views[i].Owner); all[i].Stage == 0 {
			c.fail("a holder has neither a session nor a client's ticket: %q", views[i].Owner)
		}
	}
	return all
}
