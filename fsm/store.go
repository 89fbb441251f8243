package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/quota"
)

// The holder of a lock can store a value with it: the last checkpoint of a job, the address of a
// leader. It outlives the hold, so that the next holder finds it, and so does everybody who may
// read the lock. (What clients of Redis call the value of a key is something else: it says who
// holds the lock. See write.go.)
//
// Only an exclusive hold can write, while it lasts. So a late write of an earlier holder never
// replaces that of a later one (I12).
//
// The command names the grant as others do that are within it (see GrantRef): its client may have
// left the work to another process, which has no part in the session.

// A stored is the value of a lock. It does not change: the next one replaces it.
type stored struct {
	identity *identity // that has written it
	name     string
	value    string  // never empty
	token    Token   // of the hold that has written it
	at       Instant // when
}

func storedLess(a, b *stored) bool { return a.name < b.name }

// storedOverhead is what a value needs in memory besides its texts.
const storedOverhead = 100

// size is what counts for StoredAllMax; 0 if there is none.
func (v *stored) size() int {
	if v == nil {
		return 0
	}
	return len(v.name) + len(v.value) + storedOverhead
}

func (c *Command) validateStore() Result {
	switch {
	case len(c.Specs) != 1 || !ValidName(c.Specs[0].Name):
		return invalid(LimitName)
	case len(c.Body) > StoredSizeMax:
		return invalid(LimitStored)
	case len(c.Within) > WithinMax:
		return invalid(LimitWithin)
	}
	return Result{}
}

func (c *Command) codeStore(x *coder[string]) {
	c.codeNames(x)
	x.text(&c.Body, StoredSizeMax)
	c.codeWithin(x)
	number(x, &c.Expires)
}

// store is OpStore. Result has the grant that has written, and its token.
func (s *State) store(c *Command) Result {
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
		}
		return Result{Status: StatusOK, Grant: g.id, Token: g.token}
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
			next.identity = old.identity // as a key does: see checkWriteQuotas
		}
	}
	next.name, next.value = strings.Clone(next.name), strings.Clone(next.value) // they can be parts of an entry
	s.putStored(next)
	return Result{Status: StatusOK, Grant: g.id, Token: g.token}
}

func (s *State) putStored(v *stored) (replaced bool) {
	old, replaced := s.stored.ReplaceOrInsert(v)
	s.quotas.Add(v.identity, quota.StoredBytes, v.size())
	if replaced {
		s.quotas.Add(old.identity, quota.StoredBytes, -old.size())
	}
	return replaced
}

// storing finds the exclusive hold of the name among the grants within which a command is.
func (s *State) storing(c *Command) (*grant, Result) {
	s.steps += len(c.Within)
	refusal := Result{Status: StatusNotHeld}
	for _, ref := range c.Within {
		if ss := s.session(ref.Session); ss == nil || ss.id != ReservedSession && ss.secret.Proof() != ref.Proof {
			continue
		}
		rows := s.entitled(ref.Session, ref.Grant, ref.Proof)
		at := slices.IndexFunc(rows, func(g *grant) bool { return g.name == c.Specs[0].Name })
		if at < 0 {
			continue
		}
		switch g := rows[at]; {
		case g.kind != holderClient:
		case g.mode == Exclusive:
			return g, Result{}
		case g.mode == Shared:
			refusal = Result{Status: StatusModeConflict}
		default:
			refusal = Result{Status: StatusKindConflict}
		}
	}
	return nil, refusal
}

// Stored is the value of a lock, with who has written it.
type Stored struct {
	Value string   // any bytes; "" if there is none
	Token Token    // of the hold that has written it
	Age   Duration // since then; after a restore from a backup, since that
}

// storedOf is the value of a lock.
func (v *View) storedOf(name string) Stored {
	of, found := v.stored.Get(&stored{name: name})
	if !found {
		return Stored{}
	}
	return Stored{Value: of.value, Token: of.token, Age: v.now.Sub(of.at)}
}

func codeStored[T string | []byte](x *coder[T], v *stored) {
	x.text(&v.name, NameSizeMax)
	x.text(&v.value, StoredSizeMax)
	number(x, &v.token)
	number(x, &v.at)
	x.check(ValidName(v.name) && v.value != "" && v.token > 0)
}

// codeStoredOf codes a value with the identity that it belongs to.
func codeStoredOf(x *coder[[]byte], v *stored) {
	codeStored(x, v)
	codeIdentity(x, &v.identity)
}

// stored checks what I12 says about the present values.
func (c *checker) stored() {
	for v := range c.s.stored.Ascend {
		if v.token > c.s.LastToken() || v.at > c.s.now {
			c.broken("I12: the value of %q is of a later token, or a later time", v.name)
		}
	}
}
