package fsm

import (
	"cmp"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A writtenValue is a name's state after a command's Writes so far.
type writtenValue struct {
	holds    int // 1 if it has a hold, otherwise 0
	identity string
	value    string
}

// addedValues is what a command's Writes have added to an identity's usage so far.
type addedValues struct{ holds, size int }

func (a addedValues) plus(k *writtenValue, times int) addedValues {
	return addedValues{a.holds + times*k.holds, a.size + times*len(k.value)}
}

// checkWriteQuotas returns a rejection if a Write, together with those before it, would exceed its
// client's quota.
//
// The client needs room for everything that it will own. If it needed room only for the difference,
// two clients that overwrite each other's values could exhaust the shared pool. But clients also
// renew and release a shared lock by rewriting its value, so a value no larger than the previous
// one is never rejected. If the writer has no room, the value stays charged to the previous
// identity. kept marks those Writes, and is nil if there are none.
func (s *State) checkWriteQuotas(c *api.Command) (kept []bool, refusal api.Result) {
	values, added := map[string]writtenValue(nil), map[string]addedValues(nil) // by name; by identity
	if len(c.Writes) > 1 {
		values, added = make(map[string]writtenValue, len(c.Writes)), make(map[string]addedValues)
	}
	for i := range c.Writes {
		w := &c.Writes[i]
		if w.Kind != api.WritePut && w.Kind != api.WriteDelete {
			continue
		}
		before, written := values[w.Name]
		if !written {
			before = s.valueBefore(w)
		}
		after := writtenValue{}
		if w.Kind == api.WritePut {
			after = writtenValue{holds: 1, identity: cmp.Or(w.Identity, c.Identity), value: w.Value}
			if before.holds == 1 && before.value == after.value {
				continue // only its expiry changes
			}
			sum := added[after.identity].plus(&after, 1)
			if before.identity == after.identity {
				sum = sum.plus(&before, -1)
			}
			refusal := s.checkAddedValues(after.identity, sum)
			switch {
			case refusal.Status == 0:
			case before.holds == 0 || len(after.value) > len(before.value):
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
			values[w.Name] = after
		}
	}
	return kept, api.Result{}
}

// valueBefore returns a name's state before the command's first Write to it.
func (s *State) valueBefore(w *api.Write) writtenValue {
	if w.Token == 0 && !w.Chained {
		return writtenValue{}
	}
	g := s.valueHoldOf(w.Name)
	if g == nil {
		return writtenValue{}
	}
	return writtenValue{holds: 1, identity: g.identity.Title(), value: g.owner}
}

func (s *State) checkAddedValues(name string, added addedValues) (refusal api.Result) {
	by := s.quotas.Identify(name)
	if added.holds > 0 {
		refusal = s.checkQuota(by, quota.Grants, added.holds)
	}
	if added.size > 0 && refusal.Status == 0 {
		refusal = s.checkQuota(by, quota.KeyBytes, added.size)
	}
	return refusal
}
