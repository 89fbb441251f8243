package fsm

import (
	"cmp"

	"github.com/lockd-io/lockd/fsm/quota"
)

// A writtenKey is a key as the Writes of a command have left it so far.
type writtenKey struct {
	keys     int // 1, or 0 if there is none
	identity string
	value    string
	isLock   bool // it is the lock that the key replaces: see holdBefore
}

// addedKeys is what the Writes of a command have added so far to what an identity has.
type addedKeys struct{ keys, size int }

func (a addedKeys) plus(k *writtenKey, times int) addedKeys {
	return addedKeys{a.keys + times*k.keys, a.size + times*len(k.value)}
}

// checkWriteQuotas returns an error status if a key would exceed the quota of its client, together
// with those before it.
//
// The client needs room for everything that then belongs to it. If it only needed room for the
// difference, two clients that replace each other's values could use up what all share. But clients
// also renew and release a lock that they share by writing its key again. So a value that is no
// larger than the previous one is never refused: if its client has no room, it belongs to the
// identity that the previous one belonged to. kept reports this for each Write; nil if there is
// none.
func (s *State) checkWriteQuotas(c *Command) (kept []bool, refusal Result) {
	keys, added := map[string]writtenKey(nil), map[string]addedKeys(nil) // by name; by identity
	if len(c.Writes) > 1 {
		keys, added = make(map[string]writtenKey, len(c.Writes)), make(map[string]addedKeys)
	}
	for i := range c.Writes {
		w := &c.Writes[i]
		if w.Kind != WritePut && w.Kind != WriteDelete {
			continue
		}
		before, written := keys[w.Name]
		if !written {
			before = s.keyBefore(w)
		}
		after := writtenKey{}
		if w.Kind == WritePut {
			after = writtenKey{keys: 1, identity: cmp.Or(w.Identity, c.Identity), value: w.Value}
			if before.keys == 1 && !before.isLock && before.value == after.value {
				continue // only its end changes
			}
			sum := added[after.identity].plus(&after, 1)
			if before.identity == after.identity {
				sum = sum.plus(&before, -1)
			}
			refusal := s.checkAddedKeys(after.identity, sum)
			switch {
			case refusal.Status == 0:
			case before.keys == 0 || len(after.value) > len(before.value):
				refusal.Position = uint32(i + 1)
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
	return kept, Result{}
}

// keyBefore is the key that the first Write of a name changes.
func (s *State) keyBefore(w *Write) writtenKey {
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

func (s *State) checkAddedKeys(name string, added addedKeys) (refusal Result) {
	by := s.quotas.Identify(name)
	if added.keys > 0 {
		refusal = s.checkQuota(by, quota.Grants, added.keys)
	}
	if added.size > 0 && refusal.Status == 0 {
		refusal = s.checkQuota(by, quota.KeyBytes, added.size)
	}
	return refusal
}
