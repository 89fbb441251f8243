package history

import "slices"

// A grantKey identifies a grant. The ID 0 stands for all of a session's grants that have no ID.
type grantKey struct{ session, id uint64 }

// A grantSource summarizes the acquires that might have received a grant.
type grantSource struct {
	first      *Op
	different  *Op  // one that is not interchangeable with first
	answered   bool // one of them succeeded
	manyOwners bool
}

// checkGrants requires that every release, and the like, has one meaning. If a session holds x and
// y without grant IDs, then guessing which one it released could hide a second holder.
func (v *validator) checkGrants() {
	sources := v.grantSources()
	numbered := make(map[uint64]bool) // sessions that have grants with IDs
	for key := range sources {
		numbered[key.session] = numbered[key.session] || key.id != 0
	}
	for _, o := range v.ops {
		if !o.UsesGrant() {
			continue
		}
		s := sources[grantKey{o.Session, o.Grant}]
		exact := s != nil
		if !exact {
			s = sources[grantKey{o.Session, 0}] // an acquire without a response can have any ID
		}
		switch {
		case o.Grant == 0 && numbered[o.Session]:
			v.errorf(o, `%s has no "grant", although acquires of session %d have one`, o.Kind, o.Session)
		case s == nil:
			// The session never had this grant, which is for the checkers to judge.
		case !exact && s.answered:
			v.errorf(o, `%s has a "grant", although an acquire (%s) has none`, o.Kind, v.where(s.first))
		case !exact && o.Status == Fail:
			// It might be another session's grant.
		case s.different != nil:
			v.errorf(o, `%s could apply to two acquires (%s and %s): give each a "grant" of its own, such as its `+
				"line number, and repeat it here", o.Kind, v.where(s.first), v.where(s.different))
		case slices.ContainsFunc(o.Wants, func(w LockSpec) bool { return !slices.Contains(s.first.Wants, w) }),
			o.Kind != Store && len(o.Wants) > 0 && len(o.Wants) < len(s.first.Wants):
			v.errorf(o, `%s applies to a whole grant, but its acquire (%s) has other "wants"`, o.Kind, v.where(s.first))
		case o.Owner != "" && (s.manyOwners || o.Owner != s.first.Owner):
			v.errorf(o, `%s could apply to another owner's acquire: only "grant" selects one`, o.Kind)
		}
	}
}

func (v *validator) grantSources() map[grantKey]*grantSource {
	inspected := make(map[string]bool)
	for _, o := range v.ops {
		if len(o.Holders) > 0 {
			inspected[o.Name] = true
		}
	}
	sources := make(map[grantKey]*grantSource)
	for _, o := range v.ops {
		if o.Kind != Acquire || o.Code == Abandoned || o.Status != OK && !o.Indeterminate() {
			continue
		}
		key := grantKey{o.Session, o.Grant}
		s := sources[key]
		switch {
		case s == nil:
			s = &grantSource{first: o}
			sources[key] = s
		case s.different == nil && !interchangeable(s.first, o, inspected):
			s.different = o
		}
		s.answered = s.answered || o.Status == OK
		s.manyOwners = s.manyOwners || o.Owner != s.first.Owner
	}
	return sources
}

// interchangeable reports whether no response can show which of two grants a session has released.
// Owners do not matter for an exclusive lock, because only one of them can hold it.
func interchangeable(a, b *Op, inspected map[string]bool) bool {
	return slices.Equal(a.Wants, b.Wants) && !slices.ContainsFunc(a.Wants, func(w LockSpec) bool {
		if w.Mode == Permits {
			return inspected[w.Name] && (a.Owner != b.Owner || !slices.Equal(a.Tokens, b.Tokens))
		}
		return w.Mode == Shared && a.Owner != b.Owner
	})
}
