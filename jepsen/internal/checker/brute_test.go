package checker_test

import (
	"math"
	"slices"
)

// This file defines linearizability a second time, by trying every order. It shares no code and no
// type with the checker, the model or package history.

const never = math.MaxInt

type want struct {
	name, mode     string
	permits, limit int
}

// A call is an operation of a script.
type call struct {
	id, client, session int
	kind, owner         string
	wants               []want // an inspect has one
	waits               bool
	of                  *call // the acquire whose grant it uses
	from, to            int

	result string // "ok", "unknown" or a code
	tokens []int
	count  int
	seen   []claim
	at     int
}

// open reports whether the call's response leaves its effect open.
func (c *call) open() bool { return c.result == "unknown" || c.result == "no_session" }

// A claim is a hold on one lock.
type claim struct {
	want
	by           *call
	token, floor int // an unreported token is 0, and is higher than floor
}

func (c claim) belongsTo(o *call) bool { return c.by.session == o.session && c.by.owner == o.owner }

func (c claim) reenteredBy(o *call, w want) bool {
	return c.name == w.name && w.mode != "permits" && c.belongsTo(o)
}

// A world is the state of a correct service. Tokens are ordered, and sessions end, separately in
// each group of locks: that is all that the search claims to check.
type world struct {
	claims  []claim
	highest [2]int
	ended   [2][sessionsMax + 1]bool
}

func (w world) without(gone func(claim) bool) world {
	w.claims = slices.DeleteFunc(slices.Clone(w.claims), gone)
	return w
}

// fits reports whether the holders leave room for an acquire.
func (w world) fits(c *call) bool {
	for _, wanted := range c.wants {
		used := wanted.permits
		for _, held := range w.claims {
			if held.name != wanted.name {
				continue
			}
			used += held.permits
			if held.mode != wanted.mode || held.mode == "exclusive" && !held.belongsTo(c) || used > wanted.limit {
				return false
			}
		}
	}
	return true
}

// view returns the holders of a lock, with reentrant ones listed once.
func (w world) view(name string) (seen []claim) {
	for _, held := range w.claims {
		listed := slices.ContainsFunc(seen, func(c claim) bool { return c.reenteredBy(held.by, held.want) })
		if held.name == name && !listed {
			seen = append(seen, held)
		}
	}
	return seen
}

// A step happens once between two times. next returns the worlds that it can lead to.
type step struct {
	from, to int
	optional bool
	next     func(world) []world
}

func onlyIf(allowed bool, w world) []world {
	if allowed {
		return []world{w}
	}
	return nil
}

// A visit is a point that several orders can reach.
type visit struct {
	done, now int // done has a bit for each step
	claims    string
	highest   [2]int
	ended     [2][sessionsMax + 1]bool
}

// orderExists tries every order of the steps that respects their times, with and without each
// optional one.
func orderExists(steps []step, w world, done, now int, tried map[visit]bool) bool {
	var claims []byte
	for _, c := range w.claims {
		claims = append(claims, byte(c.by.id), byte(c.token), byte(c.floor))
	}
	here := visit{done, now, string(claims), w.highest, w.ended}
	if tried[here] {
		return false
	}
	tried[here] = true
	deadline := never
	for i, s := range steps {
		if done&(1<<i) == 0 && !s.optional {
			deadline = min(deadline, s.to)
		}
	}
	if deadline == never {
		return true
	}
	for i, s := range steps {
		if done&(1<<i) != 0 || s.from > deadline || s.to < now {
			continue
		}
		for _, next := range s.next(w) {
			if orderExists(steps, next, done|1<<i, max(now, s.from), tried) {
				return true
			}
		}
	}
	return false
}

func (s *script) linearizable() bool {
	var steps []step
	renewed := make(map[int]int)
	for _, c := range s.calls {
		steps = append(steps, s.stepsOf(c)...)
		last := renewed[c.session]
		if (c.result == "ok" || s.hasPosition(c)) && c.kind != "inspect" && c.kind != "loss" {
			last = max(last, c.from)
		}
		renewed[c.session] = last
	}
	if s.ttl > 0 {
		for session, last := range renewed {
			expiry := &call{kind: "ended", session: session, from: last + s.ttl*99/100, to: never, result: "unknown"}
			steps = append(steps, s.stepsOf(expiry)...)
		}
	}
	return orderExists(steps, world{}, 0, 0, map[visit]bool{})
}

func (s *script) stepsOf(c *call) (steps []step) {
	add := func(optional bool, next func(world) []world) {
		steps = append(steps, step{c.from, c.to, optional, next})
	}
	for group := range s.group("y") + 1 {
		switch {
		case c.result == "no_session":
			add(false, func(w world) []world { return onlyIf(w.ended[group][c.session], w) })
		case c.result == "ok" && (c.kind == "renew" || c.kind == "acquire" && s.group(c.wants[0].name) != group):
			add(false, func(w world) []world { return onlyIf(!w.ended[group][c.session], w) })
		case (c.kind == "close" || c.kind == "ended") && c.result != "unavailable":
			add(c.open(), func(w world) []world {
				allowed := !w.ended[group][c.session] || c.kind == "ended" && !c.open()
				w.ended[group][c.session] = true
				return onlyIf(allowed, w.without(func(h claim) bool {
					return h.by.session == c.session && s.group(h.name) == group
				}))
			})
		}
	}
	switch succeeds := c.result == "ok" || c.open(); {
	case c.kind == "acquire" && succeeds:
		add(c.open(), func(w world) []world { return s.grant(w, c) })
	case c.result == "abandoned":
		// A claim on no lock marks the request as arrived, so that the withdrawal comes second.
		add(false, func(w world) []world {
			w.claims = append(slices.Clip(w.claims), claim{by: &call{id: -c.id, of: c}})
			return append(s.grant(w, c), w)
		})
		add(false, func(w world) []world {
			arrived := slices.ContainsFunc(w.claims, func(h claim) bool { return h.by.of == c })
			return onlyIf(arrived, w.without(func(h claim) bool { return h.by == c }))
		})
	case c.result == "busy" && !s.hasWaiters(c.wants[0].name):
		add(false, func(w world) []world { return onlyIf(!w.fits(c), w) })
	case c.of != nil && succeeds:
		add(c.open(), func(w world) []world { return s.use(w, c) })
	case c.result == "not_held" && s.has("code") && (!s.has("grant") || c.knowsGrant()):
		add(false, func(w world) []world { return onlyIf(len(s.use(w, c)) == 0, w) })
	case c.kind == "inspect" && c.result == "ok":
		add(false, func(w world) []world { return onlyIf(s.sameHolders(w.view(c.wants[0].name), c.seen), w) })
	}
	return steps
}

// group returns 1 for y, if it is used and is never acquired together with x.
func (s *script) group(name string) int {
	joins := func(c *call) bool { return len(c.wants) > 1 }
	if name == "y" && s.has("two locks") && !slices.ContainsFunc(s.calls, joins) {
		return 1
	}
	return 0
}

func (s *script) hasWaiters(name string) bool {
	return slices.ContainsFunc(s.calls, func(c *call) bool { return c.waits && s.group(c.wants[0].name) == s.group(name) })
}

func (s *script) grant(w world, c *call) []world {
	group := s.group(c.wants[0].name)
	if w.ended[group][c.session] || !w.fits(c) {
		return nil
	}
	w.claims = slices.Clone(w.claims)
	for i, wanted := range c.wants {
		next := claim{want: wanted, by: c, floor: w.highest[group]}
		count := 1
		for _, held := range w.claims {
			if held.reenteredBy(c, wanted) {
				next.token, next.floor = held.token, held.floor
				count++
			}
		}
		if s.hasCount(c) && c.count != count {
			return nil
		}
		if c.result == "ok" && s.has("tokens") {
			if c.tokens[i] <= next.floor || next.token != 0 && next.token != c.tokens[i] {
				return nil
			}
			next.token = c.tokens[i]
		}
		for j, held := range w.claims {
			if held.reenteredBy(c, wanted) {
				w.claims[j].token = next.token
			}
		}
		w.highest[group] = max(w.highest[group], next.token)
		w.claims = append(w.claims, next)
	}
	return []world{w}
}

// knowsGrant reports whether a response told c's session the ID of the grant that c uses.
func (c *call) knowsGrant() bool { return c.of.result == "ok" && c.of.session == c.session }

// use applies c to each grant that it could mean.
func (s *script) use(w world, c *call) (all []world) {
	for _, held := range w.claims {
		switch {
		case held.by.session != c.session || held.by.result == "abandoned":
		case s.edn && held.name != c.of.wants[0].name:
		case s.has("grant") && c.knowsGrant() && held.by != c.of:
		case s.has("grant") && !c.knowsGrant() && !held.by.open():
		case c.kind == "extend" || c.kind == "store":
			return []world{w}
		default:
			all = append(all, w.without(func(h claim) bool { return h.by == held.by }))
		}
	}
	return all
}

func (s *script) sameHolders(held, seen []claim) bool {
	if len(held) == 0 {
		return len(seen) == 0
	}
	for i, h := range seen {
		sameToken := !s.has("holder token") || held[0].token == 0 || held[0].token == h.token
		if h.want == held[0].want && h.belongsTo(held[0].by) && sameToken &&
			s.sameHolders(held[1:], slices.Concat(seen[:i], seen[i+1:])) {
			return true
		}
	}
	return false
}
