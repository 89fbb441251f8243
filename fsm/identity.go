package fsm

import "github.com/lockd-io/lockd/fsm/quota"

// An identity is the party that a request is counted for: the name that the policy gives a client, or its address. The
// node that serves the client says which (Command.Identity). The reserved identity, for nodes, operators and programs
// that embed a node, is nil here and "" in commands.
//
// A session belongs to the identity that opened it, and everything that it holds and waits for does, too. Without a
// session, a grant belongs to the identity that acquired it.
type identity = quota.Identity

// sharedSpansMax is for how many TTLs an identity's grants share their terms. Each new grant
// searches them all.
const sharedSpansMax = 4

// newQuotas returns an empty table of what identities have. The plain grants of an identity share their terms.
func newQuotas() *quota.Table {
	return quota.New(func(i *identity) any { return &sharedTerms{untimed: terms{identity: i}} })
}

// sharedTerms are the terms of an identity's plain grants: those that have at most a deadline.
// A program uses few different TTLs, so its grants can share the terms of the latest ones.
// They are derived state: no View reads them.
type sharedTerms struct {
	untimed terms
	timed   [sharedSpansMax]*terms
	oldest  int // in timed
}

// withSpan returns the terms of a plain grant. A span of 0 is for one without a deadline.
func (p *sharedTerms) withSpan(span Duration) *terms {
	if span == 0 {
		return &p.untimed
	}
	for _, t := range &p.timed {
		if t != nil && t.span == span {
			return t
		}
	}
	t := &terms{span: span, identity: p.untimed.identity}
	p.timed[p.oldest], p.oldest = t, (p.oldest+1)%sharedSpansMax
	return t
}

// requester is the identity that a command on behalf of a session counts for, or of nobody's.
func (s *State) requester(to *session, c *Command) *identity {
	if to.id != ReservedSession {
		return to.identity
	}
	return s.quotas.Identify(c.Identity)
}

// codeIdentity codes the position of an identity among the accounts of a snapshot, from 1. 0 is the reserved one.
func codeIdentity(x *coder[[]byte], i **identity) {
	n := uint64(0)
	if !x.reads && *i != nil {
		n = x.positions[*i]
	}
	number(x, &n)
	if !x.reads || n == 0 {
		return
	}
	if x.check(n <= uint64(len(x.identities))); !x.bad {
		*i = x.identities[n-1]
	}
}

// codeAccount codes the name of an identity. What belongs to it is counted when that is restored.
func codeAccount(x *coder[[]byte], a *quota.Account) {
	name := a.Identity.Title()
	x.text(&name, IdentitySizeMax)
	if x.reads {
		a.Identity = &identity{Name: name}
		x.check(name != "")
	}
}

// accounts checks I13.
func (c *checker) accounts() {
	used := make(map[*identity]*quota.Use)
	count := func(i *identity, r quota.Resource, n int) {
		if used[i] == nil {
			used[i] = new(quota.Use)
		}
		used[i][r] += n
	}
	for ss := range from(c.s.sessions, &session{id: ReservedSession + 1}) {
		count(ss.identity, quota.Sessions, 1)
		count(ss.identity, quota.Grants, len(ss.events))
		count(ss.identity, quota.Responses, ss.window.charged())
	}
	for g := range c.s.grants.Ascend {
		count(g.identity, quota.Grants, 1)
		count(g.identity, quota.KeyBytes, g.valued())
		if ss := c.s.session(g.session); ss == nil && !c.s.hasEnded(g.session) || ss != nil && ss.id != ReservedSession && g.identity != ss.identity {
			c.broken("I13: grant %d belongs to %q, and its session to another identity", g.id, g.identity.Title())
		}
	}
	for w := range c.s.parked.Ascend {
		count(w.identity, quota.Waiters, len(w.wants))
	}
	for v := range c.s.stored.Ascend {
		count(v.identity, quota.StoredBytes, v.size())
	}
	c.s.space.Count(count)
	if name, wrong := c.s.quotas.Wrong(used); wrong {
		c.broken("I13: %q has something else than its account says", name)
	}
}
