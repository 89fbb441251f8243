package fsm

import (
	"math"
	"slices"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

// A sender generates commands for one session: correct ones, repeats, and ones that only a second
// process or a stranger would send.
type sender struct {
	nonce       api.Nonce
	session     api.SessionID
	next        api.Seq
	lastRenewal api.Seq
	mark        api.Seq
	seen        api.EventID
	skipped     []api.Seq
	grants      []api.GrantID
	sent        []api.Command
}

func (s *sender) secret() api.Secret { return api.Secret{byte(s.nonce.Lo)} }

// updateSenders gives the senders the sessions, numbers and grants that the outcomes tell them.
func (h *harness) updateSenders(out []api.Outcome) {
	for i := range out {
		o := &out[i]
		for _, s := range h.senders {
			switch {
			case o.Key.Class == api.ClassNonce && o.Key.Seq == api.Seq(s.nonce.Lo) && o.Key.Session == 0 &&
				o.Result.Session != 0:
				if s.session != o.Result.Session {
					*s = sender{nonce: s.nonce, session: o.Result.Session, next: 1, mark: 1}
				}
			case o.Key == api.Key{Class: api.ClassNonce, Seq: api.Seq(s.nonce.Lo)} && o.Result.Status == api.StatusSessionGone:
				s.nonce.Lo += 1 << 32 // an ended session does not open again
			case o.Key.Class != api.ClassNonce && o.Key.Session == s.session:
				s.seen = max(s.seen, o.Event)
				if id := o.Result.Grant; id != 0 && !slices.Contains(s.grants, id) {
					s.grants = append(s.grants, id)
				}
			}
		}
	}
}

func (h *harness) randomEntry() *Entry {
	t := h.t
	h.clock += api.Instant(choose(t, "time", 0, 0, 0, 1, 300*api.Millisecond, 300*api.Millisecond,
		api.Second, 2*api.Second, 5*api.Second))
	e := &Entry{Now: h.clock, Check: h.s.Chain()}
	if rare(t, "time goes back", 10) {
		e.Now = max(0, e.Now-api.Instant(3*api.Second))
	}
	switch pick(t, "term", 15) {
	case 14:
		h.term++
		e.Term = h.term
	case 13: // a timestamp of another term, far in the future
		e.Term, e.Now = h.term-1, e.Now.Add(api.Hour)
	default:
		e.Term = h.term
	}
	if h.flooring && rare(t, "floor", 5) { // it can be above or below the counter
		e.Floor = h.model.lastToken - 50 + api.Token(pick(t, "floor by", 200))
	}
	if h.guarding {
		h.randomMirror(e)
	}
	if h.disconnecting {
		h.randomConnections(e)
	}
	for range pick(t, "commands", 7) {
		if s := h.senders[pick(t, "sender", len(h.senders))]; !h.isSilent(s) {
			e.Commands = append(e.Commands, h.randomCommand(s))
		}
	}
	return e
}

// randomTurn returns a recent turn, or one of the next two.
func (h *harness) randomTurn() api.WaiterID {
	next := h.model.lastWaiter + 2
	return next - api.WaiterID(pick(h.t, "turn", int(min(next, 50))))
}

// randomMirror adds commands about guarded names: mostly what a mirror would report for the current
// holders and waiters, and sometimes a stale report or one for another turn.
func (h *harness) randomMirror(e *Entry) {
	t := h.t
	if rare(t, "guard", 20) || len(h.model.guarded) == 0 && rare(t, "guard again", 3) {
		c := api.Command{Op: api.OpGuard, Nonce: api.Nonce{Hi: 10}}
		for _, prefix := range choose(t, "prefixes", []string{"a"}, []string{"ab", "b"}, []string{"b"}, nil) {
			c.Specs = append(c.Specs, api.LockSpec{Name: prefix})
		}
		e.Commands = append(e.Commands, c)
	}
	for range pick(t, "confirmations", 4) {
		c := api.Command{
			Op: api.OpConfirm, Nonce: api.Nonce{Hi: 11}, Turn: h.randomTurn(),
		}
		c.Specs = []api.LockSpec{{Name: h.nest(choose(t, "name", "a", "b", "ab"))}}
		if queue := h.model.queue(c.Specs[0].Name); len(queue) > 0 && !rare(t, "other turn", 4) {
			c.Turn = queue[pick(t, "place", min(2, len(queue)))].turn
		} else if held := h.model.holders(c.Specs[0].Name); len(held) > 0 && !rare(t, "other turn", 4) {
			c.Turn = max(1, held[0].guard.turn)
		}
		c.Since = max(0, h.model.now+api.Instant(choose(t, "since", 0, 0, 0, -api.Second, -4*api.Second, 1)))
		c.MaxHold = choose(t, "key lives", 4*api.Second, 4*api.Second, 10*api.Second, api.Second, 0)
		e.Commands = append(e.Commands, c)
	}
}

// randomCommand returns a new command of a sender, or repeats an earlier one.
func (h *harness) randomCommand(s *sender) api.Command {
	t := h.t
	if s.session == 0 || h.model.sessions[s.session] == nil && !rare(t, "use ended session", 5) {
		return h.openCommand(s)
	}
	if n := len(s.sent); n > 0 && rare(t, "repeat", 4) {
		c := s.sent[pick(t, "which", n)]
		if rare(t, "change", 60) {
			c = changeContent(c)
		}
		return c
	}
	c := api.Command{Session: s.session, Seen: s.randomSeen(t)}
	h.randomOp(s, &c)
	if c.Op != api.OpRenew && c.Op != api.OpAttach {
		s.assignSeq(t, &c)
	}
	c.Identity = choose(t, "identity", "", "a", "b", "c")
	s.sent = append(s.sent, c)
	return c
}

// changeContent makes another command with the same seq.
func changeContent(c api.Command) api.Command {
	switch {
	case c.Op == api.OpAcquire:
		c.Owner += "x"
	case c.Op == api.OpWrite:
		c.Writes = append(slices.Clone(c.Writes), api.Write{Name: "x", Kind: api.WriteMessage})
	case c.Op == api.OpRelease, c.Op == api.OpExtend:
		c.Grant++
	case c.Op == api.OpStore:
		c.Body += "x"
	case c.Op == api.OpClose:
		c.Op = api.OpRelease
	}
	return c
}

func (h *harness) openCommand(s *sender) api.Command {
	c := api.Command{Op: api.OpOpen, Nonce: s.nonce, Secret: s.secret(), Identity: choose(h.t, "identity", "", "a", "b")}
	c.TTL = choose(h.t, "ttl", 20*api.Second, 20*api.Second, 3*api.Second, api.Second)
	if rare(h.t, "wrong secret", 10) {
		c.Secret[0]++
	}
	return c
}

func (s *sender) randomSeen(t *rapid.T) api.EventID {
	if !rare(t, "old seen", 3) {
		return s.seen
	}
	return api.EventID(pick(t, "seen", int(s.seen)+2))
}

// numbersBack is how far numbers go back from the latest ones.
const numbersBack = 2000

// assignSeq gives c a mark and a seq: the next one, or one that was skipped before.
func (s *sender) assignSeq(t *rapid.T, c *api.Command) {
	c.Seq = s.next
	if n := len(s.skipped); n > 0 && rare(t, "use skipped", 2) {
		i := pick(t, "which", n)
		c.Seq = s.skipped[i]
		s.skipped = slices.Delete(s.skipped, i, i+1)
	} else {
		for s.next++; rare(t, "skip", 5); s.next++ {
			s.skipped = append(s.skipped, s.next)
		}
	}
	if rare(t, "raise mark", 4) {
		s.mark = max(s.mark, c.Seq-api.Seq(pick(t, "marked", int(min(c.Seq, numbersBack)))))
	}
	c.Mark = min(s.mark, c.Seq)
	if rare(t, "wrong mark", 20) {
		c.Mark = c.Seq + 1 - api.Seq(pick(t, "marked", int(min(c.Seq, numbersBack))+2))
	}
	if rare(t, "end of the range", 300) {
		c.Seq = choose(t, "seq", api.SeqMax, api.SeqMax-1, api.SeqMax+1, 0, math.MaxUint64)
		c.Mark = choose(t, "mark", c.Seq, 0, c.Seq-1, c.Seq+1)
	}
	if rare(t, "slots are used again", 10) {
		s.next += api.WindowSize - min(s.next, api.Seq(pick(t, "slots", 8)))
	}
	if c.Op == api.OpAbandon { // of a recent seq, used or skipped
		c.Target = c.Seq - min(c.Seq-1, 1+api.Seq(pick(t, "target", 6)))
		if c.Target > api.WindowSize && rare(t, "target whose slot may be in use again", 3) {
			c.Target -= api.WindowSize
		}
	}
}

// randomOp chooses what c does.
func (h *harness) randomOp(s *sender, c *api.Command) {
	t := h.t
	ops := 90
	if h.s.externalStore {
		ops = 64
	}
	switch kind := pick(t, "op", ops); {
	case kind >= 80:
		h.randomStore(s, c)
	case kind >= 64:
		h.randomForeign(c)
	case kind == 63:
		c.Op = api.OpClose
	case kind >= 56:
		s.lastRenewal++
		c.Op, c.Seq = api.OpRenew, s.lastRenewal
	case kind >= 52:
		c.Op = api.OpAttach
		c.Nonce = api.Nonce{Hi: 9, Lo: uint64(len(s.sent))}
		c.Secret = s.secret()
		if rare(t, "wrong secret", 4) {
			c.Secret[0]++
		}
	case kind >= 46:
		c.Op = api.OpAbandon
	case kind >= 34:
		c.Op, c.Void = api.OpRelease, rare(t, "void", 6)
		h.randomGrant(s, c)
	case kind >= 30:
		c.Op, c.MaxHold = api.OpExtend, choose(t, "extend", api.Second, 4*api.Second, 1)
		h.randomGrant(s, c)
	default:
		c.Op = api.OpAcquire
		h.randomAcquire(c)
	}
}

// randomAcquire chooses the fields of an acquire.
func (h *harness) randomAcquire(c *api.Command) {
	t := h.t
	c.Specs = h.randomSpecs()
	c.Owner = choose(t, "owner", "", "", "o")
	c.Wait = choose(t, "wait", api.Forever, api.Forever, api.Forever, 4*api.Second, 4*api.Second, api.Second, 1, 0)
	c.MaxHold = choose(t, "max", 0, 0, 0, 4*api.Second, api.Second, 1)
	if !h.s.externalStore && rare(t, "has a min", 4) {
		c.MinHold = choose(t, "min", api.Second, api.Second, 4*api.Second, 10*api.Second)
	}
	if !h.s.externalStore && rare(t, "enough", 6) {
		c.Need = 1 + uint32(pick(t, "need", len(c.Specs)))
	}
	if n := len(h.model.grants); n > 0 && !h.s.externalStore && rare(t, "convert", 4) {
		h.randomConversion(c)
	}
	if h.nesting {
		h.randomWithin(c)
	}
	if h.randomBehalf(c) {
		c.Nonce = choose(t, "key", api.Nonce{}, api.Nonce{Lo: 1}, api.Nonce{Lo: 1}, api.Nonce{Lo: 2})
		h.randomExpiry(c)
	}
}

// randomConversion makes c convert a grant, mostly one of its own session.
func (h *harness) randomConversion(c *api.Command) {
	t := h.t
	all := slices.DeleteFunc(slices.Clone(h.model.grants), func(g *modelGrant) bool { return g.session != c.Session })
	if len(all) == 0 || rare(t, "any grant", 10) {
		all = h.model.grants
	}
	g := all[pick(t, "which", len(all))]
	c.Converts = g.id
	c.MaxHold = 0
	c.MinHold = 0
	c.Need = 0
	c.Specs = nil
	permits := rare(t, "permits, too", 8)
	for _, n := range g.names {
		if n.Kind == api.KindLock || permits {
			c.Specs = append(c.Specs, api.LockSpec{Name: n.Name, Kind: api.KindLock, Mode: api.Exclusive})
		}
	}
	if len(c.Specs) == 0 || rare(t, "more names", 20) {
		c.Specs = append(c.Specs, api.LockSpec{Name: "other", Kind: api.KindLock, Mode: api.Exclusive})
	}
	if rare(t, "downgrade", 3) {
		for i := range c.Specs {
			c.Specs[i].Mode = api.Shared
		}
	}
}

// randomForeign makes c an OpWrite, or an OpForce.
func (h *harness) randomForeign(c *api.Command) {
	t := h.t
	h.randomExpiry(c)
	if rare(t, "force", 8) {
		c.Op, c.Specs = api.OpForce, []api.LockSpec{{Name: h.nest(choose(t, "name", "a", "b", "ab", "p"))}}
		if rare(t, "one session", 3) {
			next := h.s.lastSession + 1
			c.For = next - api.SessionID(pick(t, "whose", int(min(next, 20))+1))
		}
		if g := h.s.firstHold(c.Specs[0].Name); g != nil && rare(t, "one token", 2) {
			c.Token = g.token + api.Token(choose(t, "of another hold", 0, 0, 1))
		}
		return
	}
	c.Op = api.OpWrite
	names := []string{"a", "b", "ab", "p"}
	for range choose(t, "keys", 1, 1, 1, 2, 3) {
		i := pick(t, "key", len(names))
		c.Writes = append(c.Writes, h.randomWrite(h.nest(names[i])))
		for kind := c.Writes[len(c.Writes)-1].Kind; kind != api.WriteNothing && kind != api.WriteMessage &&
			rare(t, "chained", 2); {
			c.Writes = append(c.Writes, h.chainedWrite(&c.Writes[len(c.Writes)-1]))
		}
		names = slices.Delete(names, i, i+1)
	}
}

// randomWrite mostly knows how the key was before this entry.
func (h *harness) randomWrite(name string) api.Write {
	t := h.t
	w := api.Write{Name: name, Kind: choose(t, "kind", api.WritePut, api.WritePut, api.WriteNothing, api.WriteMessage)}
	if g := h.s.keyHold(name); g != nil && !rare(t, "does not know", 6) {
		w.Token = g.token
		if rare(t, "timed", 3) {
			w.Timed, w.Until = true, g.until+choose(t, "until", api.Instant(0), 0, 0, 1)
		}
		w.Kind = choose(t, "change", api.WritePut, api.WritePut, api.WriteDelete, api.WriteDelete,
			api.WriteEnd, api.WriteNothing)
	} else if g := h.s.firstHold(name); g != nil &&
		(w.Kind == api.WriteNothing || w.Kind == api.WritePut && rare(t, "takes its place", 2)) {
		w.Token = g.token
	}
	if w.Kind == api.WritePut || w.Kind == api.WriteMessage {
		w.Value = choose(t, "value", "o", "v", "", "kept")
	}
	if w.Kind == api.WritePut {
		w.Identity = choose(t, "writer", "", "", "a", "b")
	}
	if w.Kind == api.WritePut || w.Kind == api.WriteEnd {
		w.TTL = choose(t, "life", 4*api.Second, 4*api.Second, api.Second, 1, 0)
		if w.Token != 0 && rare(t, "same life", 3) {
			w.TTL = api.KeepTTL
		}
	}
	if w.Kind == api.WriteMessage {
		return api.Write{Name: name, Kind: api.WriteMessage, Value: w.Value}
	}
	return w
}

// chainedWrite changes what another Write leaves.
func (h *harness) chainedWrite(before *api.Write) api.Write {
	w := api.Write{
		Name: before.Name, Kind: api.WritePut, Chained: true, Value: choose(h.t, "next value", "o", "v"),
		TTL: choose(h.t, "next life", 4*api.Second, 0, 1),
	}
	if before.Kind != api.WriteDelete {
		w.Kind = choose(h.t, "next", api.WritePut, api.WriteDelete, api.WriteDelete, api.WriteEnd)
	}
	w.Identity = choose(h.t, "next writer", "", "a", "b")
	if w.Kind != api.WritePut {
		w.Value, w.Identity = "", ""
	}
	if w.Kind == api.WriteDelete {
		w.TTL = 0
	}
	return w
}

// randomExpiry has some commands come too late, and some in the last moment.
func (h *harness) randomExpiry(c *api.Command) {
	if rare(h.t, "expires", 8) {
		c.Expires = max(1, h.s.now+choose(h.t, "expiry", api.Instant(0), -1, api.Instant(api.Second)))
	}
}

// randomSpecs chooses names. There are few, so that many conflict.
func (h *harness) randomSpecs() (all []api.LockSpec) {
	t := h.t
	for range choose(t, "names", 1, 1, 1, 1, 2, 2, 3, 4) {
		want := choose(t, "name",
			api.LockSpec{Name: "a", Kind: api.KindLock, Mode: api.Exclusive, Permits: 0, Limit: 0}, api.LockSpec{
				Name: "a", Kind: api.KindLock, Mode: api.Shared, Permits: 0, Limit: 0,
			},
			api.LockSpec{Name: "b", Kind: api.KindLock, Mode: api.Shared, Permits: 0, Limit: 0}, api.LockSpec{
				Name: "ab", Kind: api.KindLock, Mode: api.Exclusive, Permits: 0, Limit: 0,
			},
			api.LockSpec{Name: "p", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 3}, api.LockSpec{
				Name: "p", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 2, Limit: 3,
			},
			api.LockSpec{Name: "b", Kind: api.KindLock, Mode: api.Exclusive, Permits: 0, Limit: 0}, api.LockSpec{
				Name: "q", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 1,
			},
			api.LockSpec{Name: "p", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 3, Limit: 3}, api.LockSpec{
				Name: "ab", Kind: api.KindLock, Mode: api.Shared, Permits: 0, Limit: 0,
			})
		if want.Limit == 3 && rare(t, "lower limit", 4) {
			want.Permits, want.Limit = 1, 1
		}
		if rare(t, "conflict", 30) {
			want = api.LockSpec{
				Name: want.Name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: 2,
				Limit: choose[api.Permits](t, "declared", 2, 3, 1),
			}
		}
		want.Name = h.nest(want.Name)
		if api.ValidPrefix(want.Name) && !rare(t, "other kind", 20) {
			want = api.LockSpec{Name: want.Name, Kind: api.KindPrefix, Mode: api.Exclusive}
		}
		twice := slices.ContainsFunc(all, func(o api.LockSpec) bool {
			return o.Name == want.Name || o.Covers(want.Name) || want.Covers(o.Name)
		})
		if !twice || rare(t, "twice", 30) {
			all = append(all, want)
		}
	}
	return all
}

// randomBehalf sometimes makes c a command for a sessionless client or another session, and reports
// whether it did.
func (h *harness) randomBehalf(c *api.Command) bool {
	t := h.t
	switch pick(t, "behalf", 12) {
	case 10:
		c.Behalf = api.BehalfNobody
		if c.Op == api.OpAcquire && !rare(t, "no deadline", 10) {
			c.MaxHold = choose(t, "max", 4*api.Second, api.Second, 1)
		}
		c.Proof = choose[uint64](t, "proof", 1, 1, 1, 2)
	case 11:
		s := h.senders[pick(t, "for", len(h.senders))]
		if s.session == 0 {
			return false
		}
		c.Behalf = api.BehalfAnother
		c.For = s.session
		c.Secret = s.secret()
		if rare(t, "wrong secret", 10) {
			c.Secret[0]++
		}
	}
	return c.Behalf != api.BehalfSelf
}

// randomGrant chooses the grant that c releases or extends: mostly one of the last that s knows,
// sometimes any that exists, with or without the right session.
func (h *harness) randomGrant(s *sender, c *api.Command) {
	t := h.t
	if n := len(h.model.grants); n > 0 && rare(t, "any grant", 3) {
		g := h.model.grants[pick(t, "which", n)]
		c.Grant = g.id
		if g.former != nil && rare(t, "of before", 2) {
			c.Grant = g.former.id
		}
		if h.randomBehalf(c) {
			c.Specs = []api.LockSpec{{Name: g.names[pick(t, "name", len(g.names))].Name}}
			if rare(t, "other name", 10) {
				c.Specs[0].Name = "b"
			}
		}
		if g.session == 0 && !rare(t, "wrong session", 5) {
			c.Behalf = api.BehalfNobody
			c.For = 0
			c.Secret = api.Secret{}
			c.Specs = []api.LockSpec{{Name: g.names[0].Name}}
			c.Proof = g.proof
			if rare(t, "wrong proof", 8) {
				c.Proof++
			}
		}
		return
	}
	c.Grant = api.GrantID(pick(t, "number", 30))
	if n := len(s.grants); n > 0 && !rare(t, "other grant", 10) {
		c.Grant = s.grants[n-1-pick(t, "grant", min(4, n))]
	}
}

// pick chooses a number from 0 to n-1 with equal probability. (rapid's own generators prefer the
// ends of a range, which would end every session soon.) It shrinks to 0.
func pick(t *rapid.T, label string, n int) int {
	return rapid.Custom(func(t *rapid.T) int {
		v := 0
		for range 12 {
			v *= 2
			if rapid.Bool().Draw(t, "bit") {
				v++
			}
		}
		return v * n >> 12
	}).Draw(t, label)
}

// rare is true once in n times. It shrinks to false.
func rare(t *rapid.T, label string, n int) bool { return pick(t, label, n) == n-1 }

// choose returns one of the values. It shrinks to the first.
func choose[T any](t *rapid.T, label string, all ...T) T { return all[pick(t, label, len(all))] }
