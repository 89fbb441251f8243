package remote

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

var (
	errNotLeading = errors.New("the node at this address is not the leader")
	errDraining   = errors.New("the node is shutting down, or its disk has stalled")
)

// run keeps the backend connected until it is closed. It replaces the link when:
//
//   - the connection breaks;
//   - a command is pending and nothing has arrived for a second, not even the response to a
//     heartbeat, or only such responses have arrived for four seconds. A link with sessions but no
//     pending commands sends a heartbeat after two idle seconds;
//   - the node has had no leader for a second, and another node has one;
//   - a command is stuck: a caller has called Do for it again, and either later commands have got
//     responses or nothing has arrived at all;
//   - the node is shutting down;
//   - the cluster's policy no longer recognizes the link's auth token or certificate, and the
//     client has a new one.
//
// Some of these timeouts grow with the number of sessions, or after consecutive failures.
//
// The Backend then dials all endpoints a few milliseconds apart, preferring the leader. It
// reattaches the sessions in use and resends every pending command unchanged, which is always safe.
//
// If the node reports another leader, the Backend connects to it and keeps using the old link until
// the new one is ready. If the node is overloaded, the Backend keeps the link and returns the
// error; lockapi.Client retries after the delay that the node asked for.
func (b *Backend) run() {
	var l *link
	failures, giveUps := 0, 0
	for {
		next := b.maintain(l, &giveUps)
		if next == nil {
			failures++
			if l == nil || l.responded.Load() {
				failures = 0
			}
			next = b.connect(l, failures)
			if next != nil && next == l {
				continue
			}
		}
		if next != nil {
			h := next.hello.Load()
			b.log.Info("remote: connected", "address", next.address, "node", h.GetNode(), "leader", h.GetLeader())
			b.useLink(next)
		}
		if l != nil {
			l.close()
		}
		l = next
		if l == nil {
			return
		}
	}
}

// maintain monitors l until it must be replaced. It returns a link to the leader if it already has
// one. Otherwise it returns nil, and the caller must connect to another node while l might still
// work. giveUps counts the consecutive links abandoned because their node was silent or did not
// respond to commands.
func (b *Backend) maintain(l *link, giveUps *int) (better *link) {
	if l == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel() // closes a link to the leader that arrives late
	timer := time.NewTimer(wait.Tick(checkInterval))
	defer timer.Stop()
	s := leaderSearch{b: b, ctx: ctx, link: l, results: make(chan dialResult)}
	health, sessions := linkHealth{received: l.received.Load()}, 0
	for {
		s.dialLeader()
		select {
		case <-ctx.Done():
			return nil
		case <-l.broken:
			b.book.avoid(l.address, time.Now())
			return nil
		case got := <-s.results:
			if s.found(got) {
				return got.link
			}
		case <-l.changed:
		case <-timer.C:
			timer.Reset(wait.Tick(checkInterval))
			sessions = b.check(l, &health)
			if l.responded.Load() && health.leaderless == 0 {
				*giveUps = health.giveUps()
			}
			if health.silent == 0 && time.Since(l.established) > stableAfter {
				b.book.stopAvoiding(l.address)
			}
		}
		if l.outdated.Load() { // not the node's fault, so do not avoid it
			b.log.Info("remote: reconnecting with a new auth token or certificate", "address", l.address)
			return nil
		}
		if reason := l.giveUpReason(&health, *giveUps, sessions); reason != "" {
			if health.silent > 0 || health.waited > 0 {
				*giveUps++
			}
			b.log.Info("remote: connecting to another node", "address", l.address, "node", l.hello.Load().GetNode(),
				"reason", reason)
			b.book.avoid(l.address, time.Now())
			return nil
		}
	}
}

// extraSilence returns how much longer a link with this many sessions may stay silent. Replacing it
// is expensive, because every session must be reattached.
func extraSilence(sessions int) time.Duration {
	return time.Duration(min(sessions/sessionsPerCheck, extraChecksMax)) * checkInterval
}

// giveUpReason returns why a link with an open stream must be replaced, or "".
func (l *link) giveUpReason(h *linkHealth, giveUps, sessions int) string {
	switch {
	case l.hello.Load().GetDraining():
		return errDraining.Error()
	case l.suspect.Load() && time.Since(l.established) >= suspectAfter:
		return "a command is stuck"
	case h.silent >= silentChecks<<min(giveUps, silenceDoublings)+int(extraSilence(sessions)/checkInterval):
		return "the node is silent"
	case h.waited >= responseChecks<<min(giveUps, silenceDoublings):
		return "the node does not respond to commands"
	case h.leaderless >= leaderlessChecks:
		return "the node has no leader"
	default:
		return ""
	}
}

// waiting reports whether a command or an attach is pending, and returns the number of sessions.
func (b *Backend) waiting(l *link) (waiting bool, sessions int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pending.Len() > 0 || len(l.attaches) > 0, len(b.sessions)
}

// A leaderSearch connects to the leader while the current link stays in use.
type leaderSearch struct {
	b       *Backend
	ctx     context.Context // ends with maintain
	link    *link
	results chan dialResult
	learned *lockdv1.Hello // the last one passed to the address book
	leader  string         // the node being dialed, or ""
	running int            // dials in progress
}

// dialLeader dials the leader if it is another node.
func (s *leaderSearch) dialLeader() {
	h := s.link.hello.Load()
	if h != s.learned {
		s.learned = h
		if !s.b.book.learn(s.link.address, h) {
			s.link.close() // it had no cluster and has now joined a different one
			return
		}
	}
	if s.leader != "" || s.b.options.Spread {
		return
	}
	address := s.b.book.leader(h)
	if address == "" || address == s.link.address || s.b.book.avoids(address, time.Now()) {
		return
	}
	s.leader, s.running = h.GetLeader(), 1
	s.b.dialEndpoint(s.ctx, address, s.results)
}

// found processes a result and reports whether it is a link to the leader. The node itself must
// claim to be the leader; otherwise the client would bounce forever between two nodes that name
// each other. It also must not be draining, or the client would leave it again.
func (s *leaderSearch) found(got dialResult) bool {
	if got.moreAddresses > 0 {
		s.running += got.moreAddresses
		return false
	}
	leader := s.leader
	s.running--
	if s.running == 0 {
		s.leader = ""
	}
	if got.err == nil {
		h := got.link.hello.Load()
		switch {
		case h.GetDraining():
			got.err = errDraining
		case h.GetNode() == leader && h.GetLeader() == leader && s.b.book.learn(got.link.address, h):
			return true
		default:
			got.err = errNotLeading
		}
		got.link.close()
	}
	if s.running == 0 {
		s.b.book.avoid(got.endpoint, time.Now())
		s.b.log.Info("remote: cannot connect to the leader", "leader", leader, "address", got.endpoint, "error", got.err)
	}
	return false
}
