package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// ofValue is the owner of a key's hold in the model: no session can choose it.
func ofValue(value string) string { return "\x00" + value }

// kind is what the state machine sorts by first among those without a session.
func (g *modelGrant) kind() holderKind {
	switch {
	case g.kept:
		return holderNobody
	case g.byValue():
		return holderValue
	default:
		return holderClient
	}
}

func (g *modelGrant) byValue() bool { return g.session == 0 && g.owner != "" && g.owner[0] == 0 }

// key returns the hold of a key, or nil.
func (m *model) key(name string) *modelGrant {
	for _, g := range m.holders(name) {
		if g.byValue() {
			return g
		}
	}
	return nil
}

// firstHolder is the first that lists have of a name, or nil.
func (m *model) firstHolder(name string) *modelGrant {
	all := m.holders(name)
	if len(all) == 0 {
		return nil
	}
	return slices.MinFunc(all, func(a, b *modelGrant) int {
		return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.kind(), b.kind()), cmp.Compare(a.owner, b.owner),
			cmp.Compare(a.id, b.id))
	})
}

// listing returns the condition that the names with a prefix are held as they are now.
func (m *model) listing(prefix string) api.Write {
	var held []string
	for _, g := range m.grants {
		for _, n := range g.names {
			if strings.HasPrefix(n.Name, prefix) {
				held = append(held, n.Name)
			}
		}
	}
	slices.Sort(held)
	return api.ListingOf(prefix, slices.Compact(held))
}

// write writes all keys, if each is as the client has seen it.
func (m *model) write(c *api.Command) api.Result {
	for i, w := range c.Writes {
		want := api.LockSpec{Name: w.Name, Kind: api.KindLock, Mode: api.Exclusive}
		switch key := m.key(w.Name); {
		case w.Kind == api.WriteListing && m.listing(w.Name) != w:
			return api.Refused(api.StatusBusy, i)
		case !w.Kind.HasKey(), w.Chained && w.Kind != api.WritePut:
		case w.Chained && len(m.queue(w.Name)) > 0: // they precede a deleted key
			return api.Refused(api.StatusBusy, i)
		case w.Chained:
		case w.Kind == api.WriteNothing && w.Token != 0:
			first := m.firstHolder(w.Name)
			if first == nil || first.named(w.Name).token != w.Token || w.Timed && first.until != w.Until {
				return api.Refused(api.StatusBusy, i)
			}
		case w.Token != 0:
			if key == nil || key.names[0].token != w.Token || w.Timed && key.until != w.Until {
				return api.Refused(api.StatusBusy, i)
			}
		case !m.canGrant(0, ofValue(""), &want, m.lastWaiter+1), len(m.holders(w.Name)) > 0,
			w.Kind == api.WritePut && m.conflict(0, ofValue(""), &want).Status != 0:
			return api.Refused(api.StatusBusy, i)
		}
	}
	var put []grantedName
	for _, w := range c.Writes {
		key, life := m.key(w.Name), w.TTL
		if key != nil && life == api.KeepTTL {
			life = 0
			if key.until != 0 {
				life = max(api.Duration(key.until-m.now), 1)
			}
		}
		end := m.now + api.Instant(life)
		if life == 0 {
			end = 0
		}
		switch {
		case w.Kind == api.WriteDelete:
			m.endGrant(key)
		case w.Kind == api.WriteEnd, w.Kind == api.WritePut && key != nil && key.owner == ofValue(w.Value):
			key.until = end
		case w.Kind == api.WritePut:
			want := []api.LockSpec{{Name: w.Name, Kind: api.KindLock, Mode: api.Exclusive}}
			if key != nil {
				m.endGrant(key)
			}
			r := m.grantAll(&modelWaiter{sender: c.Session, owner: ofValue(w.Value), wants: want, maxHold: life})
			put = append(put, grantedName{LockSpec: want[0], token: r.Token})
		}
	}
	r := api.Result{Status: api.StatusOK}
	if len(put) > 0 {
		r.Token, r.Rest = put[0].token, tokensOf(put[1:])
	}
	return r
}
