package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A lock's holder can store a value with it, such as a job's last checkpoint or a leader's address.
// The value outlives the hold, and is visible to the next holder and to any client that may read
// the lock. (The value of a value hold is different: it identifies the holder. See valuehold.go.)
//
// Only a current exclusive hold can write, so an earlier holder's delayed write never replaces a
// later holder's (I11).
//
// The command names the grant with a GrantRef, because the holder might have delegated the work to
// a process outside its session.

// A stored is a lock's stored value. It is immutable.
type stored struct {
	identity *identity // charged for it
	name     string
	value    string      // never empty
	token    api.Token   // of the hold that wrote it
	at       api.Instant // when it was written
}

func storedLess(a, b *stored) bool { return a.name < b.name }

// storedOverhead is a value's memory use apart from its strings.
const storedOverhead = 100

// size returns what the value counts against quota.StoredBytes, or 0 if v is nil.
func (v *stored) size() int {
	if v == nil {
		return 0
	}
	return len(v.name) + len(v.value) + storedOverhead
}

// store executes OpStore. The result names the writing grant and its token.
func (s *State) store(c *api.Command) api.Result {
	g, refusal := s.storing(c)
	if refusal.Status != 0 {
		return refusal
	}
	next := &stored{name: g.name, value: c.Body, token: g.token, at: s.now}
	old, _ := s.stored.Get(next)
	next.identity = g.identity
	if c.Body == "" {
		if old != nil {
			s.stored.Delete(next)
			s.quotas.Add(old.identity, quota.StoredBytes, -old.size())
			s.noteStore(g)
		}
		return api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	}
	added := next.size()
	if old != nil && old.identity == next.identity {
		added -= old.size()
	}
	if added > 0 {
		refusal := s.checkQuota(next.identity, quota.StoredBytes, added)
		if refusal.Status != 0 && next.size() > old.size() {
			return refusal
		}
		if refusal.Status != 0 {
			next.identity = old.identity // like a value hold: see checkWriteQuotas
		}
	}
	next.name, next.value = strings.Clone(next.name), strings.Clone(next.value) // they might alias the entry
	s.putStored(next)
	s.noteStore(g)
	return api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
}

func (s *State) putStored(v *stored) (replaced bool) {
	old, replaced := s.stored.ReplaceOrInsert(v)
	s.quotas.Add(v.identity, quota.StoredBytes, v.size())
	if replaced {
		s.quotas.Add(old.identity, quota.StoredBytes, -old.size())
	}
	return replaced
}

// storing finds the name's exclusive hold among the command's enclosing grants.
func (s *State) storing(c *api.Command) (*grant, api.Result) {
	s.steps += len(c.Within)
	refusal := api.Result{Status: api.StatusNotHeld}
	for _, ref := range c.Within {
		if ref.Session != api.ReservedSession && !s.proves(ref) {
			continue
		}
		rows := s.entitled(ref.Session, ref.Grant, ref.Proof)
		at := slices.IndexFunc(rows, func(g *grant) bool { return g.name == c.Specs[0].Name })
		if at < 0 {
			continue
		}
		switch g := rows[at]; {
		case g.kind != holderClient:
		case g.mode == api.Exclusive:
			return g, api.Result{}
		case g.mode == api.Shared:
			refusal = api.Result{Status: api.StatusModeConflict}
		default:
			refusal = api.Result{Status: api.StatusKindConflict}
		}
	}
	return nil, refusal
}

// storedOf returns a lock's stored value.
func (v *View) storedOf(name string) api.Stored {
	of, found := v.stored.Get(&stored{name: name})
	if !found {
		return api.Stored{}
	}
	return api.Stored{Value: of.value, Token: of.token, Age: v.now.Sub(of.at)}
}

func codeStored[T string | []byte](x *codec.Coder[T], v *stored) {
	x.Text(&v.name, api.NameSizeMax)
	x.Text(&v.value, api.StoredSizeMax)
	codec.Number(x, &v.token)
	codec.Number(x, &v.at)
	x.Check(api.ValidName(v.name) && v.value != "" && v.token > 0)
}

// codeStoredOf codes a value and its identity.
func (ids *identityTable) codeStoredOf(x *codec.Coder[[]byte], v *stored) {
	codeStored(x, v)
	ids.codeIdentity(x, &v.identity)
}

// stored checks I11 for the current values.
func (c *checker) stored() {
	for v := range c.s.stored.Ascend {
		if v.token > c.s.LastToken() || v.at > c.s.now {
			c.broken("I11: the value of %q has a token or a time from the future", v.name)
		}
	}
}
