package fsm

import (
	"cmp"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A writtenKey is a key's state after a command's Writes so far.
type writtenKey struct {
	keys     int // 1 if the key exists, otherwise 0
	identity string
	value    string
	isLock   bool // it is a lock that the key replaces: see holdBefore
}

// addedKeys is what a command's Writes have added to an identity's usage so far.
type addedKeys struct{ keys, size int }

func (a addedKeys) plus(k *writtenKey, times int) addedKeys {
	return addedKeys{a.keys + times*k.keys, a.size + times*len(k.value)}
}

// checkWriteQuotas returns a rejection if a Write, together with those before it, would exceed its
// client's quota.
//
// The client needs room for everything that it will own. If it needed room only for the difference,
// two clients that overwrite each other's values could exhaust the shared pool. But clients also
// renew and release a shared lock by rewriting its key, so a value no larger than the previous one
// is never rejected. If the writer has no room, the value stays charged to the previous identity.
// kept marks those Writes, and is nil if there are none.
func (s *State) checkWriteQuotas(c *api.Command) (kept []bool, refusal api.Result) {
	keys, added := map[string]writtenKey(nil), map[string]addedKeys(nil) // by name; by identity
	if len(c.Writes) > 1 {
		keys, added = make(map[string]writtenKey, len(c.Writes)), make(map[string]addedKeys)
	}
	for i := range c.Writes {
		w := &c.Writes[i]
		if w.Kind != api.WritePut && w.Kind != api.WriteDelete {
			continue
		}
		before, written := keys[w.Name]
		if !written {
			before = s.keyBefore(w)
		}
		after := writtenKey{}
		if w.Kind == api.WritePut {
			after = writtenKey{keys: 1, identity: cmp.Or(w.Identity, c.Identity), value: w.Value}
			if before.keys == 1 && !before.isLock && before.value == after.value && !w.NewToken {
				continue // only its expiry changes
			}
			sum := added[after.identity].plus(&after, 1)
			if before.identity == after.identity {
				sum = sum.plus(&before, -1)
			}
			refusal := s.checkAddedKeys(after.identity, sum)
			switch {
			case refusal.Status == 0:
			case before.keys == 0 || len(after.value) > len(before.value):
				refusal.Blame(i)
				return nil, refusal
			default:
				if kept == nil {
					kept = make([]bool, len(c.Writes))
				}
				kept[i], after.identity = true, before.identity
			}
		}
		if added != nil {
			added[before.identity] = added[before.identity].plus(&before, -1)
			added[after.identity] = added[after.identity].plus(&after, 1)
			keys[w.Name] = after
		}
	}
	return kept, api.Result{}
}

// keyBefore returns a key's state before the command's first Write to it.
func (s *State) keyBefore(w *api.Write) writtenKey {
	if w.Token == 0 && !w.Chained {
		return writtenKey{}
	}
	g := s.holdBefore(w)
	if g == nil {
		return writtenKey{}
	}
	k := writtenKey{keys: 1, identity: g.identity.Title(), isLock: g.kind != holderValue}
	if !k.isLock {
		k.value = g.owner
	}
	return k
}

func (s *State) checkAddedKeys(name string, added addedKeys) (refusal api.Result) {
	by := s.quotas.Identify(name)
	if added.keys > 0 {
		refusal = s.checkQuota(by, quota.Grants, added.keys)
	}
	if added.size > 0 && refusal.Status == 0 {
		refusal = s.checkQuota(by, quota.KeyBytes, added.size)
	}
	return refusal
}
