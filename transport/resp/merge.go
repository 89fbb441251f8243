package resp

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// manyKeys is the number of keys at which a round indexes them by name.
const manyKeys = 8

func (r *round) find(name string) *roundKey {
	if r.byName != nil {
		return r.byName[name]
	}
	for _, k := range r.keys {
		if k.name == name {
			return k
		}
	}
	return nil
}

func (r *round) keep(k *roundKey) {
	r.keys = append(r.keys, k)
	switch {
	case r.byName != nil:
		r.byName[k.name] = k
	case len(r.keys) == manyKeys:
		r.byName = make(map[string]*roundKey)
		for _, k := range r.keys {
			r.byName[k.name] = k
		}
	}
}

// add merges a member's changes into the round, along with preconditions on the keys that it only
// read.
func (r *round) add(m *entry) {
	a := m.attempt
	for i := range a.changes {
		c, k := &a.changes[i], r.find(a.changes[i].Name)
		if a.keys[i].blocked {
			r.needsLatest = true
			continue // no write can require that a name is blocked
		}
		timed, until := c.Timed && k.Held && !k.Foreign && !k.ends, k.until
		r.needsLatest = r.needsLatest || c.Timed && !k.ends
		//fault:watch-misses-transient-key false
		if c.Transient {
			r.write(m, k, &data.Change{Effect: data.Puts, NewExpiry: true})
			c = &data.Change{Effect: data.Deletes}
		}
		r.write(m, k, c)
		first := &r.writes[k.write-1]
		if timed {
			first.Timed, first.Until = true, until
		}
		if since := a.keys[i].since; since != 0 {
			first.Since = min(cmp.Or(first.Since, since), since)
		}
	}
	for _, listing := range a.listings {
		r.append(listing, origin{})
	}
	for _, message := range a.tx.Messages {
		r.changes = true
		r.append(api.Write{Name: message.Channel, Kind: api.WriteMessage, Value: message.Text}, origin{})
	}
	createsList := func(c data.Change) bool { return !c.Was.Held && data.IsList(c.Value) }
	if len(r.writes) < api.WritesMax && slices.ContainsFunc(a.changes, createsList) {
		r.append(api.Write{Name: pushedChannel, Kind: api.WriteMessage}, origin{})
	}
}

// write applies a change to a key, and appends it to the writes. The first write to each key
// carries its precondition.
func (r *round) write(m *entry, k *roundKey, c *data.Change) {
	w := api.Write{Name: k.name, Token: k.token}
	from := origin{entry: m, created: !k.Held}
	switch c.Effect {
	case data.Puts:
		if by := m.identity(); by != r.identity {
			w.Identity = by
		}
		w.Kind = api.WritePut
		w.Value = c.Value
		w.TTL = api.Duration(c.TTL)
		from.fresh = !k.Held || k.Value != c.Value
	case data.Deletes:
		w.Kind = api.WriteDelete
	case data.Ends:
		w.Kind, w.TTL = api.WriteEnd, api.Duration(c.TTL)
	case data.Keeps:
		// Nothing to write.
	}
	if c.Effect == data.Puts && !c.NewExpiry && k.Held {
		w.TTL = api.KeepTTL
	}
	switch {
	case k.write == 0:
		r.append(w, from)
		k.write = len(r.writes)
	case k.changed != nil && c.Effect == data.Keeps:
	case k.changed != nil:
		w.Token, w.Chained = 0, true
		r.append(w, from)
	default: // earlier members have only read it
		first := &r.writes[k.write-1]
		w.Timed, w.Until = first.Timed, first.Until
		//fault:later-member-drops-watch skip
		w.Since = first.Since
		*first, r.origins[k.write-1] = w, from
		r.size += len(w.Value)
	}
	if from.fresh && k.changed == nil {
		k.fresh = k.write
	} else if from.fresh {
		k.fresh = len(r.writes)
	}
	if c.Effect != data.Keeps {
		r.changes = true
		k.change(m, c)
		k.changedBy = len(r.ran) + 1
	}
}

// futureToken returns the token that a held key has after the round's changes so far. It is valid
// once they are committed.
func (r *round) futureToken(name string) *api.Token {
	k := r.find(name)
	if k.fresh == 0 { // it was only renewed
		return new(r.writes[k.write-1].Token)
	}
	from := &r.origins[k.fresh-1]
	if from.token == nil {
		from.token = new(api.Token)
	}
	return from.token
}

func (r *round) append(w api.Write, from origin) {
	r.writes, r.origins = append(r.writes, w), append(r.origins, from)
	r.size += len(w.Name) + len(w.Value) + writeOverhead
}

// change applies a member's change to the key.
func (k *roundKey) change(m *entry, c *data.Change) {
	k.changed, k.token = m, unsettled
	if c.NewExpiry || c.Effect != data.Puts || !k.Held {
		k.Left = c.TTL
		k.until = unsettled
		k.ends = true
	}
	switch c.Effect {
	case data.Puts:
		k.Held = true
		k.Value = c.Value
		k.identity = m.identity()
	case data.Deletes:
		k.Key = data.Key{}
		k.token = 0
		k.until = 0
		k.identity = ""
	case data.Ends, data.Keeps:
		// The value stays the same.
	}
}
