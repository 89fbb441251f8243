package checker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

const (
	sessionsUsed = 3
	sessionsMax  = 30 // if each process is a session
)

// A script is a small random history of a service that sometimes lies.
type script struct {
	rng     *rand.Rand
	edn     bool
	options map[string]bool // the fields that its file has, and the features that it uses
	ttl     int
	calls   []*call
	lied    bool

	service world
	index   int
	heard   [sessionsMax + 1]int // when each session was last renewed
}

// has reports whether the script has an option, which it decides at the first use.
func (s *script) has(option string) bool {
	if _, decided := s.options[option]; !decided {
		s.options[option] = s.rng.IntN(2) == 0
	}
	return s.options[option]
}

func (s *script) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

func pick[T any](s *script, among ...T) T { return among[s.rng.IntN(len(among))] }

func (s *script) hasPosition(c *call) bool {
	return !s.edn && s.has("at") && !c.open() && c.result != "unavailable" && c.kind != "ended"
}

func (s *script) hasCount(c *call) bool {
	return !s.edn && s.has("count") && c.result == "ok" && len(c.wants) == 1 && c.wants[0].mode != "permits"
}

func newScript(seed uint64) *script {
	s := &script{rng: rand.New(rand.NewPCG(seed, 7)), edn: seed%3 == 0, options: map[string]bool{}}
	if s.edn {
		s.options["grant"] = false
	} else if s.has("open") && s.has("ttl") {
		s.ttl = 4 + s.rng.IntN(12)
	}
	size := 3 + s.rng.IntN(7)
	var flying [3]*call
	clients := [3]int{1, 2, 3}
	for now := 2; len(s.calls) < size || flying != [3]*call{}; {
		if s.edn || !s.oneIn(5) { // only JSON can express simultaneous events
			now++
		}
		i := s.rng.IntN(len(flying))
		if s.has("mostly serial") && !s.oneIn(6) {
			i = max(0, slices.IndexFunc(flying[:], func(c *call) bool { return c != nil }))
		}
		switch c := flying[i]; {
		case c == nil && len(s.calls) < size:
			flying[i] = s.begin(clients[i], now)
		case c == nil:
		case s.oneIn(12):
			c.result = "unknown"
			flying[i] = nil
			clients[i] += len(clients)
		case c.result == "":
			s.execute(c, now)
		default:
			c.to = now
			flying[i] = nil
		}
	}
	return s
}

func (s *script) begin(client, now int) *call {
	c := &call{id: len(s.calls) + 1, client: client, session: 1 + s.rng.IntN(sessionsUsed), from: now, to: never}
	c.kind = pick(s, "acquire", "release")
	if !s.edn && s.oneIn(3) {
		c.kind = pick(s, "inspect", "inspect", "inspect", "extend", "store", "loss", "renew", "close", "ended")
	}
	if s.has("few sessions") && !s.oneIn(4) {
		c.session = 1
	}
	acquires := slices.DeleteFunc(slices.Clone(s.calls), func(o *call) bool { return o.kind != "acquire" })
	repeated := slices.ContainsFunc(s.calls, func(o *call) bool { return o.kind == c.kind && o.session == c.session })
	if len(acquires) == 0 || c.kind == "close" && repeated || c.kind == "ended" && (repeated || s.ttl > 0) {
		c.kind = "acquire"
	}
	switch c.kind {
	case "acquire":
		s.describeAcquire(c)
	case "inspect":
		c.wants = pick(s, acquires...).wants[:1]
	case "release", "extend", "store", "loss":
		c.of = pick(s, acquires...)
		if !s.oneIn(10) {
			c.session = c.of.session
		}
	}
	if s.edn {
		c.session = client
		if s.has("client") {
			c.session = 1 + client%2
		}
	}
	s.calls = append(s.calls, c)
	return c
}

func (s *script) describeAcquire(c *call) {
	names := []string{"x"}
	if s.has("two locks") {
		names = pick(s, names, []string{"y"})
		if !s.edn && s.has("together") && s.oneIn(2) {
			names = []string{"x", "y"}
		}
	}
	for _, name := range names {
		w := want{name: name, mode: "exclusive"}
		switch {
		case s.has("permits"):
			w = want{name, "permits", 1, 2}
			if !s.edn && s.has("weights") {
				w.permits, w.limit = pick(s, 1, 2), 3
			}
		case !s.edn && s.has("shared"):
			w.mode = pick(s, "exclusive", "shared", "shared")
		}
		c.wants = append(c.wants, w)
	}
	c.waits = s.edn || s.has("wait") && s.oneIn(2)
	switch {
	case s.edn && !s.has("reentrant"):
		c.owner = fmt.Sprint(c.id)
	case !s.edn && s.has("owner"):
		c.owner = pick(s, "a", "b")
	}
}

// lies decides whether the service gives a wrong response. The history can still be linearizable.
func (s *script) lies() bool {
	lie := s.oneIn(9)
	s.lied = s.lied || lie
	return lie
}

func (s *script) end(session int) {
	s.service = s.service.without(func(h claim) bool { return h.by.session == session })
	s.service.ended[0][session] = true
}

func (s *script) execute(c *call, now int) {
	s.index++
	c.at = s.index
	c.result = "ok"
	if other := 1 + s.rng.IntN(sessionsUsed); s.ttl > 0 && (now > s.heard[other]+s.ttl || s.oneIn(3) && s.lies()) {
		s.end(other)
	}
	switch ended := s.service.ended[0][c.session]; {
	case c.kind != "ended" && c.kind != "loss" && s.oneIn(20):
		c.result = "unavailable"
	case c.kind == "inspect":
		c.seen = s.service.view(c.wants[0].name)
		if len(c.seen) > 0 && s.lies() {
			c.seen[0].token++
			c.seen = c.seen[s.rng.IntN(2):]
		}
		s.rng.Shuffle(len(c.seen), func(i, j int) { c.seen[i], c.seen[j] = c.seen[j], c.seen[i] })
	case c.kind == "ended" || c.kind == "close":
		s.lied = s.lied || ended
		s.end(c.session)
	case ended && c.kind != "loss" && !s.lies():
		c.result = "no_session"
	case c.kind == "acquire":
		s.executeAcquire(c)
	case c.of != nil:
		s.executeUse(c)
	}
	s.heard[c.session] = now
}

func (s *script) executeAcquire(c *call) {
	if s.service.fits(c) == s.lies() {
		c.result = "busy"
		if c.waits {
			c.result = "timeout"
		}
		return
	}
	for _, w := range c.wants {
		s.service.highest[0]++
		token := s.service.highest[0]
		c.count = 1
		for _, held := range s.service.claims {
			if held.reenteredBy(c, w) {
				token = held.token
				c.count++
			}
		}
		if s.lies() {
			token = 1 + s.rng.IntN(token+1)
			c.count = pick(s, c.count, c.count, 1, 2)
		}
		c.tokens = append(c.tokens, token)
		s.service.claims = append(s.service.claims, claim{want: w, by: c, token: token})
	}
	if !s.edn && s.oneIn(10) {
		c.result = "abandoned"
		if s.oneIn(2) {
			s.lied = true // unless no client notices before the response
		} else {
			s.service = s.service.without(func(h claim) bool { return h.by == c })
		}
	}
}

func (s *script) executeUse(c *call) {
	at := slices.IndexFunc(s.service.claims, func(h claim) bool {
		if s.edn && h.name != c.of.wants[0].name {
			return false
		}
		return h.by.session == c.session && (h.by == c.of || !s.has("grant"))
	})
	if at >= 0 {
		c.of = s.service.claims[at].by
	}
	switch {
	case c.kind == "loss" && at < 0:
		s.lied = true
	case c.kind != "loss" && (at >= 0) == s.lies():
		c.result = "not_held"
	case (c.kind == "release" || c.kind == "loss") && !s.lies():
		s.service = s.service.without(func(h claim) bool { return h.by == c.of })
	}
}
