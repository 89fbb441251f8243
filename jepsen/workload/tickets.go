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
	"github.com/lockd-io/lockd/lockapi/backend"
)

// ticketsKept is how many of the latest tickets clients present. Most of their holds have ended.
const ticketsKept = 4

// A ticket resumes the detached hold of a stage. Only the stage is recorded.
type ticket struct {
	name, key string
	stage     uint64
}

// tickets are those that the clients of a Load share.
type tickets struct {
	mu     sync.Mutex // guards the fields below
	latest [ticketsKept]ticket
	stages uint64
}

// issue returns a new ticket. Others can present it at once, and so race with its detach.
func (all *tickets) issue(name string) ticket {
	var key [16]byte
	_, _ = rand.Read(key[:])
	all.mu.Lock()
	defer all.mu.Unlock()
	all.stages++
	t := ticket{name, hex.EncodeToString(key[:]), all.stages}
	all.latest[t.stage%ticketsKept] = t
	return t
}

func (all *tickets) at(i int) ticket {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.latest[i]
}

// useTicket detaches one of the session's grants, or presents a recent ticket.
func (s *session) useTicket(ctx context.Context) (alive bool) {
	if len(s.held) > 0 && s.client.rng.IntN(2) == 0 {
		return s.detachGrant(ctx)
	}
	if t := s.client.load.tickets.at(s.client.rng.IntN(ticketsKept)); t.stage != 0 {
		return s.resume(ctx, t)
	}
	return true
}

// detachGrant detaches any grant. The service must refuse all but those of one exclusive lock.
func (s *session) detachGrant(ctx context.Context) (alive bool) {
	c := s.client
	at := c.rng.IntN(len(s.held))
	h := s.held[at]
	t := c.load.tickets.issue(h.wants[0].Name)
	maxHold := time.Millisecond + time.Duration(c.rng.Int64N(int64(c.load.TTL/2))).Truncate(time.Millisecond)
	op := c.call(history.Op{
		Kind: history.Detach, Session: s.recorded, Grant: uint64(h.grant), Wants: h.wants, Stage: t.stage,
		MaxHold: int64(maxHold),
	})
	r, err := c.sendWithRetry(ctx, s, s.numbered(api.Command{
		Op: api.OpDetach, Grant: h.grant, Specs: []api.LockSpec{{Name: t.name}}, HoldKey: t.key,
		MaxHold: api.Duration(maxHold),
	}))
	if err == nil && r.Status == api.StatusOK {
		op.Tokens = []uint64{uint64(r.Token)}
		if c.rng.IntN(6) > 0 { // otherwise use the ended grant again later
			s.held = slices.Delete(s.held, at, at+1)
		}
	}
	return c.record(op, r, err) && r.Status != api.StatusSessionGone
}

func (s *session) resume(ctx context.Context, t ticket) (alive bool) {
	c := s.client
	wants := []api.LockSpec{backend.Exclusive(t.name)}
	cmd := s.numbered(api.Command{Op: api.OpAcquire, Specs: wants, Owner: s.randomOwner(), Resume: true, HoldKey: t.key})
	op := c.call(history.Op{
		Kind: history.Acquire, Session: s.recorded, Owner: cmd.Owner, Wants: LockSpecs(wants), Stage: t.stage,
	})
	r, err := c.sendWithRetry(ctx, s, cmd)
	if err == nil && r.Status == api.StatusOK {
		s.keep(op, r)
	}
	return c.record(op, r, err) && r.Status != api.StatusSessionGone
}

// holders converts what an inspection saw. A history's detached holds have no owner.
func (l *Load) holders(views []api.HolderView) []history.Holder {
	all := Holders(views)
	for i := range all {
		if l.Detach && views[i].Session == api.ReservedSession {
			all[i].Owner = ""
		}
	}
	return all
}
