package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// An identity is the party charged for a request: the client's name in the policy, or its address.
// The serving node sets it (Command.Identity). The reserved identity, for nodes, operators and
// programs that embed a node, is nil here and "" in commands.
//
// A session, with everything it holds and waits for, belongs to the identity that opened it. A
// sessionless grant belongs to the identity that acquired it.
type identity = quota.Identity

// requester returns the identity charged for an acquire whose grant goes to the session to.
func (s *State) requester(to *session, c *api.Command) *identity {
	if to.id != api.ReservedSession {
		return to.identity
	}
	return s.quotas.Identify(c.Identity)
}

// An identityTable numbers the identities of a snapshot, and codes the records that refer to them.
type identityTable struct {
	positions map[*identity]uint64 // for encoding
	listed    []*identity          // for decoding
	terms     termsCache           // for decoding
}

// numberIdentities returns the table for encoding the view.
func (v *View) numberIdentities() *identityTable {
	positions := make(map[*identity]uint64, v.accounts.Len())
	for a := range v.accounts.Ascend {
		positions[a.Identity] = uint64(len(positions) + 1)
	}
	return &identityTable{positions: positions}
}

// codeIdentity codes an identity as its 1-based position among a snapshot's accounts. 0 is the
// reserved identity.
func (ids *identityTable) codeIdentity(x *codec.Coder[[]byte], i **identity) {
	n := uint64(0)
	if !x.Reads && *i != nil {
		n = ids.positions[*i]
	}
	codec.Number(x, &n)
	if !x.Reads || n == 0 {
		return
	}
	x.Check(n <= uint64(len(ids.listed)))
	if !x.Bad {
		*i = ids.listed[n-1]
	}
}

// codeAccount codes an identity's name. Its usage is recomputed during the restore.
func codeAccount(x *codec.Coder[[]byte], a *quota.Account) {
	name := a.Identity.Title()
	x.Text(&name, api.IdentitySizeMax)
	if x.Reads {
		a.Identity = &identity{Name: name}
		x.Check(name != "")
	}
}

// accounts checks I12.
func (c *checker) accounts() {
	used := make(map[*identity]*quota.Use)
	count := func(i *identity, r quota.Resource, n int) {
		if used[i] == nil {
			used[i] = new(quota.Use)
		}
		used[i][r] += n
	}
	for ss := range from(c.s.sessions, &session{id: api.ReservedSession + 1}) {
		count(ss.identity, quota.Sessions, 1)
		count(ss.identity, quota.Grants, len(ss.events))
		count(ss.identity, quota.Responses, ss.window.charged())
	}
	for g := range c.s.grants.Ascend {
		count(g.identity, quota.Grants, 1)
		count(g.identity, quota.KeyBytes, g.valueSize())
		if ss := c.s.session(g.session); ss == nil && !c.s.hasEnded(g.session) || ss != nil && ss.id != api.ReservedSession &&
			g.identity != ss.identity {
			c.broken("I12: grant %d belongs to %q, and its session to another identity", g.id, g.identity.Title())
		}
	}
	for w := range c.s.parked.Ascend {
		count(w.identity, quota.Waiters, len(w.specs))
	}
	for v := range c.s.stored.Ascend {
		count(v.identity, quota.StoredBytes, v.size())
	}
	c.s.jobTable.Count(count)
	c.s.space.Count(count)
	if name, wrong := c.s.quotas.Wrong(used); wrong {
		c.broken("I12: %q does not match its account", name)
	}
}
