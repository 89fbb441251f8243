package remote

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/transport/wire/lockdv1"
)

var (
	// errNotLeading: the node at the leader's address is another one, or does not say that it
	// leads.
	errNotLeading = errors.New("the node at this address is not the leader")
	errDraining   = errors.New("the node is stopping, or its disk stalls")
)

// run keeps the backend connected until it is closed.
func (b *Backend) run() {
	var l *link
	failures, giveUps := 0, 0
	for {
		next := b.maintain(l, &giveUps)
		if next == nil {
			if failures++; l == nil || l.answered.Load() {
				failures = 0
			}
			if next = b.connect(l, failures); next != nil && next == l {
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
		if l = next; l == nil {
			return
		}
	}
}

// maintain watches l until it must be replaced. It returns a link to the leader, if there is
// one already, and else nil: then the caller must connect to another node, and l may work until
// that is done. giveUps counts the links in a row that were given up because the node was
// silent or knew no leader.
func (b *Backend) maintain(l *link, giveUps *int) (better *link) {
	if l == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel() // closes a link to the leader that comes later
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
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
		case <-ticker.C:
			sessions = b.check(l, &health)
			if l.answered.Load() && health.leaderless == 0 {
				*giveUps = health.giveUps()
			}
			if health.silent == 0 && time.Since(l.born) > stableAfter {
				b.book.stopAvoiding(l.address)
			}
		}
		if l.outdated.Load() { // the node is not to blame, and is not avoided
			b.log.Info("remote: connecting again, because the token or the certificate was replaced", "address", l.address)
			return nil
		}
		if reason := l.giveUpReason(&health, *giveUps, sessions); reason != "" {
			if health.silent > 0 || health.waited > 0 || health.leaderless > 0 {
				*giveUps++
			}
			b.log.Info("remote: connecting to another node", "address", l.address, "node", l.hello.Load().GetNode(), "reason", reason)
			b.book.avoid(l.address, time.Now())
			return nil
		}
	}
}

// extraSilence is how much longer a link with so many sessions may be silent: a new link is
// expensive then, since all of them must be attached again.
func extraSilence(sessions int) time.Duration {
	return time.Duration(min(sessions/sessionsPerCheck, extraChecksMax)) * checkInterval
}

// giveUpReason says why a link must be replaced, though its stream is open; "" if it need not.
func (l *link) giveUpReason(h *linkHealth, giveUps, sessions int) string {
	switch {
	case l.hello.Load().GetDraining():
		return errDraining.Error()
	case l.suspect.Load() && time.Since(l.born) >= suspectAfter:
		return "a command is not answered"
	case h.silent >= silentChecks<<min(giveUps, silenceDoublings)+int(extraSilence(sessions)/checkInterval):
		return "the node is silent"
	case h.waited >= answerChecks<<min(giveUps, silenceDoublings):
		return "the node answers no command"
	case h.leaderless >= leaderlessChecks<<min(giveUps, silenceDoublings):
		return "the node knows no leader"
	default:
		return ""
	}
}

// waiting tells whether a command or an attach waits for an answer, and returns the number of
// sessions.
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
	leader  string         // the node that is being dialled; empty if none is
	running int            // dials under way
}

// dialLeader dials the node that leads, if that is another one.
func (s *leaderSearch) dialLeader() {
	h := s.link.hello.Load()
	if h != s.learned {
		if s.learned = h; !s.b.book.learn(s.link.address, h) {
			s.link.close() // it belonged to no cluster, and has now joined another than ours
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

// found handles a result, and tells whether it is a link to the leader. The node must itself
// say that it leads: if two nodes each name the other, the client would otherwise switch
// between them forever. Nor may it be draining, or the client would leave it again.
func (s *leaderSearch) found(got dialResult) bool {
	if got.moreAddresses > 0 {
		s.running += got.moreAddresses
		return false
	}
	leader := s.leader
	if s.running--; s.running == 0 {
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
