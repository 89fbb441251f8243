package resp

import (
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// settle commits the members' writes and sets the outcomes of those that need not rerun.
func (s *server) settle(r *round, members []*entry) {
	if !r.latest && (!r.changes || r.needsLatest) { // the reads might be stale
		members[0].latest = true
		return
	}
	// Only a write ends a reservation.
	reserved := slices.ContainsFunc(members, func(m *entry) bool { return m.reserved })
	if len(r.writes) == 0 || !r.changes && !r.moved && !reserved { // the reads are consistent
		for _, m := range members {
			m.finished = true
		}
		return
	}
	r.commit = commit{members[0].ctx, members}
	reserves := members[0].tries > 0 && mayReserve(members)
	for _, m := range members {
		m.reserved = m.reserved || reserves
	}
	result, err := s.write(&r.commit, r.identity, r.writes, earliestExpiry(members), reserves)
	r.concludeWrite(members, result, err)
}

// concludeWrite acts on the response to the round's writes.
func (r *round) concludeWrite(members []*entry, result api.Result, err error) {
	if err == nil && result.Status != api.StatusOK && result.Status != api.StatusLate {
		members[0].conn.unbatchedUntil.Store(time.Now().Add(unbatchedTime).UnixMilli())
	}
	switch {
	case err != nil:
		withdraw(members, func(m *entry) bool { return m.unwritten(err) })
	case result.Status == api.StatusOK:
		r.committed(result.Index, tokensOf(result), members)
	case result.Status == api.StatusBusy:
		r.retry(members, result)
	case len(members) == 1:
		members[0].finished = true
		members[0].void()
		members[0].refused(result)
	case r.refuseCreations(result, members):
	default: // some members caused the rejection
		r.separate(result, members)
	}
}

// retry prepares the members' next attempt after their keys have changed, or were reserved for
// another node.
func (r *round) retry(members []*entry, busy api.Result) {
	_, changed := busy.Blamed()
	for _, m := range members {
		m.latest = true
		m.tries++
		if changed {
			m.lost(r)
		}
	}
	withdraw(members, (*entry).conflicted)
	first := members[0]
	isNext := changed && first.reserved // a pause would only hold up the other nodes
	if first.tries > 1 && !first.finished && !isNext {
		wait.For(first.ctx, nil, wait.Backoff(first.tries-2, time.Millisecond, busyPauseMax))
	}
}

// mayReserve reports whether the next write to the members' keys may be reserved for this node,
// which delays other nodes' clients.
func mayReserve(members []*entry) bool {
	return !slices.ContainsFunc(members, func(m *entry) bool {
		return slices.ContainsFunc(m.attempt.keys, func(k seenKey) bool { return !m.mayDelay(k.name) })
	})
}

// refuseCreations fails the first members if the quota has no room for the first one's key, and
// they each only create a key that is at least as large. It reports whether there were any. Run one
// by one, they would hold up their connection's renewals for a commit each.
func (r *round) refuseCreations(refusal api.Result, members []*entry) bool {
	if at, ok := refusal.Blamed(); !ok || at != 0 || refusal.Status != api.StatusLimit {
		return false
	}
	for i, m := range members[:min(len(members), len(r.writes))] {
		creates := r.origins[i].entry == m && r.origins[i].created && r.writes[i].Kind == api.WritePut
		if !creates || len(m.attempt.keys) > 1 || m.identity() != r.identity ||
			len(r.writes[i].Value) < len(r.writes[0].Value) {
			break
		}
		m.finished = true
		m.void()
		m.refused(refusal)
	}
	return members[0].finished
}

// separate makes the members that caused a rejection run alone.
func (r *round) separate(refusal api.Result, members []*entry) {
	if at, ok := refusal.Blamed(); ok && at < len(r.origins) && r.origins[at].entry != nil {
		reason := r.origins[at]
		reason.entry.alone = true
		for _, o := range r.origins { // the same quota can reject other connections' commands
			isFirst := o.entry != nil && o.entry.first == o.entry
			if isFirst && o.created == reason.created && o.entry.identity() == reason.entry.identity() {
				o.entry.alone = true
			}
		}
		return
	}
	late := max(earliestExpiry(members), refusal.At)
	for _, m := range members {
		m.alone = refusal.Status != api.StatusLate || m.expires != 0 && m.expires <= late
	}
}

// withdraw finishes members whose writes had no effect, up to the first one that reruns. Those
// behind it must rerun too, because entries leave the key queues in order.
func withdraw(members []*entry, over func(*entry) bool) {
	for _, m := range members {
		m.finished = over(m)
		if !m.finished {
			return
		}
	}
}

// void discards the result of an attempt that had no effect.
func (e *entry) void() {
	e.result = nil
	e.ok = false
	e.bytes = nil
	e.failure, e.failedScript = "", ""
}

// earliestExpiry returns the earliest expiry among the members.
func earliestExpiry(members []*entry) (first api.Instant) {
	for _, m := range members {
		if m.expires != 0 && (first == 0 || m.expires < first) {
			first = m.expires
		}
	}
	return first
}

// conflicted is called when other clients changed the keys first. It returns false if the entry
// reruns in the next round.
func (e *entry) conflicted() (over bool) {
	if e.ctx.Err() != nil {
		e.void()
		e.fail("TRYAGAIN too much contention on these keys")
		return true
	}
	readsOne := len(e.keys) == 0 && len(e.names) == 1
	if e.apart || e.first != e || readsOne { // it is in no key queue
		return false
	}
	more := slices.Clip(e.keys)
	for _, k := range e.attempt.keys {
		if !slices.Contains(more, k.name) && e.mayDelay(k.name) {
			more = append(more, k.name)
		}
	}
	if len(more) == len(e.keys) {
		return false
	}
	e.keys, e.again = more, true
	return true
}

// unwritten is called when the entry's writes failed or their outcome is unknown. It returns false
// if there is time to retry.
func (e *entry) unwritten(err error) (over bool) {
	switch {
	case errors.Is(err, backend.ErrUnknown), errors.Is(err, backend.ErrClosed):
	case e.ctx.Err() == nil:
		return false
	case errors.Is(err, backend.ErrOverloaded), e.expires == tooLate:
		e.void()
		e.fail("TRYAGAIN " + err.Error())
		return true
	}
	e.conn.server.logger.Warn("closing Redis connection: command outcome is unknown", "error", err)
	e.void()
	e.quiet = true
	return true
}

// tokensOf returns the tokens of the keys to which a committed command has given a new value.
func tokensOf(result api.Result) []api.Token {
	return append([]api.Token{result.Token}, result.Rest.All()...)
}

// committed records in the members that the entry at index has their writes. It takes their tokens
// from the front of tokens, and returns the rest.
func (r *round) committed(index api.Index, tokens []api.Token, members []*entry) []api.Token {
	for _, m := range members {
		m.finished = true
		// The entry can have later changes, by this round or by another node.
		//fault:reply-hides-its-entry index - 1 -> index
		m.at = index - 1
		for _, name := range m.trackedNames() {
			if k := r.find(name); k != nil && k.changed == m {
				m.wrote = append(m.wrote, name)
			}
		}
	}
	for _, from := range r.origins {
		if !from.fresh {
			continue
		}
		if from.token != nil {
			*from.token = tokens[0]
		}
		if m := from.entry; time.Since(m.arrived) > promptTime {
			m.conn.server.lateWrites.add(tokens[0], m.arrived)
		}
		//fault:batch-records-first-token false
		if len(tokens) > 1 {
			tokens = tokens[1:]
		}
	}
	return tokens
}
