package redis

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// translate rewrites an outcome about a gate in terms of the names behind it.
func (b *Backend) translate(o *api.Outcome) {
	if o.Key.Class != api.ClassSeq || o.Kind == api.OutcomeEnded {
		return
	}
	r := &o.Result
	a := b.grants[r.Grant]
	if s := b.sessions[o.Key.Session]; a == nil && s != nil && r.Status == api.StatusBusy {
		a = s.acquires[o.Key.Seq]
	}
	if a == nil {
		return
	}
	if o.Kind == api.OutcomeResponse {
		a.last = max(a.last, o.Key.Seq)
	} else {
		a.event = max(a.event, o.Event)
	}
	if o.Kind == api.OutcomeLoss && a.lost { // the state machine reports an expired MaxHold
		r.Status = api.StatusForced
	}
	switch {
	case r.Status == api.StatusBusy:
		why := a.refusal
		why.At = r.At
		why.Index = r.Index
		why.Order = r.Order
		*r = why
	case r.Count > 0: // the result of an acquire
		r.Token = a.held[0].Token
		r.Rest = restOf(a.held)
		r.Count = a.count
	default:
		r.Token = a.sorted()[0].Token
	}
}

// restOf encodes all tokens but the first.
func restOf(held []api.HeldView) api.Tokens {
	var rest []byte
	for _, h := range held[1:] {
		rest = binary.AppendUvarint(rest, uint64(h.Token))
	}
	return api.Tokens(rest)
}

// sorted returns a's current or last holds, sorted by name.
func (a *acquire) sorted() []api.HeldView {
	all := slices.Clone(a.held)
	slices.SortFunc(all, func(a, b api.HeldView) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
