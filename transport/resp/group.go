package resp

import "slices"

// A group is a connection's first unfinished command, and those directly behind it. It enters the
// key queues as one entry, with all their keys, and runs in one round, so that a pipeline needs few
// log entries. If the round has no room for a command, that one begins the next group.

// nextGroup returns the connection's first command, and those that can share its round.
func (c *conn) nextGroup() []*entry {
	c.mu.Lock()
	calls := slices.Clone(c.calls[:min(len(c.calls), groupMax)])
	c.mu.Unlock()
	group := calls[0].prepare().self[:]
	for _, x := range calls[1:] {
		if !calls[0].mayShare() || !x.resume() || !x.mayShare() {
			break
		}
		group = append(group, x.prepare())
	}
	return group
}

// mayShare reports whether the command can be in a group with others.
func (x *call) mayShare() bool {
	switch {
	case len(x.names) == 0, x.hidesKeys: // the group could not queue for its keys
		return false
	case x.waits, x.lua != nil && x.lua.WaitsForTurn(): // it would delay the others
		return false
	case x.expires == tooLate, x.entry != nil && x.entry.suspected: // it could fail their commit
		return false
	}
	return true
}

// prepare returns the entry for the call's own command. It keeps what earlier groups have learned.
func (x *call) prepare() *entry {
	if x.entry == nil {
		x.entry = newEntry(x, x.readOnly, x.do)
		if x.tracks {
			x.conn.server.hub.tracking.begin(x.conn, x.names...)
		}
	}
	x.entry.finished = false
	return x.entry
}

// enqueue enters a group in the key queues.
func (s *server) enqueue(group []*entry) {
	first := group[0]
	first.group = group
	for _, m := range group {
		m.first = first
	}
	writes := slices.ContainsFunc(group, func(m *entry) bool { return !m.readOnly })
	//fault:leading-read-hides-next-hold false
	if writes && first.attempt == nil && len(group) > 1 {
		first.latest = false // by the time of that read, a release could find its client's next hold
	}
	s.queue.add(first, queueNames(group))
}

// queueNames returns the keys that a group queues for. Single-key reads need not wait for writers.
func queueNames(group []*entry) []string {
	if !slices.ContainsFunc(group, func(m *entry) bool { return !m.readOnly || len(m.names) > 1 }) {
		return nil
	}
	names := slices.Clip(group[0].delayed(group[0].names))
	for _, m := range group[1:] {
		names = append(names, m.delayed(m.names)...)
	}
	return names
}

// runGroup runs a group's commands in order, and reports whether the round has taken them all.
func (r *round) runGroup(group []*entry) bool {
	for n := 1; len(group) > 0; n = min(2*n, lookaheadMax) { // so that slow scripts end the round early
		n = min(n, len(group))
		if !r.admits(group[0]) || !r.runPart(group[:n]) {
			return false
		}
		group = group[n:]
	}
	return true
}

// runPart is like runGroup, for commands whose scripts can run ahead together.
func (r *round) runPart(commands []*entry) bool {
	before := len(r.ran)
	ahead, took := r.runAhead(commands)
	overtaken := false // the remaining speculations have run before an earlier command
	for _, m := range commands {
		m.finished = false
		taken := r.admits(m)
		if s := ahead[m]; taken && s != nil && s.isValid(before, overtaken) {
			taken = r.conclude(m, s.attempt, s.result, s.err)
		} else if taken {
			taken, overtaken = r.run(m), true
		}
		if !taken {
			return false
		}
		r.ran = append(r.ran, m)
		if m.quiet { // see conn.abandoned
			return false
		}
	}
	r.took += took
	return true
}
