//go:build unix

package conformance

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"
)

// The ranks of connections, from worst to best.
const (
	rankUnusable = iota
	rankLeaderless
	rankDraining
	rankUnverified // the lowest that can serve
	rankFollower
	rankLeader
)

// A target is an address, and what the subject knows about it.
type target struct {
	endpoint, address string
	dialed, failed    time.Time
	pause             backoff
	timeouts          int // of consecutive handshakes
	silent, refused   bool
	learned           bool
}

func (a *target) hasFailed() bool { return time.Since(a.failed) < 10*time.Second }

// A backoff is a pause that doubles each time that it starts.
type backoff struct {
	length time.Duration
	until  time.Time
}

func (p *backoff) start(first, longest time.Duration) {
	p.length = min(max(2*p.length, first), longest)
	p.until = time.Now().Add(p.length)
}

func (p *backoff) isOver() bool { return time.Now().After(p.until) }

func (s *subject) rank(c *socket) int {
	switch {
	case c == nil, c.unhealthy:
		return rankUnusable
	case s.bug == "ignores roles":
		return rankLeader
	case c.role == "leaderless":
		return rankLeaderless
	case c.role == "draining":
		return rankDraining
	case c.hasFailed():
		return rankUnverified
	case c.role == "leader":
		return rankLeader
	}
	return rankFollower
}

// maintain starts a dial if one is due.
func (s *subject) maintain() {
	s.checkConn()
	if len(s.first101s) > 0 {
		s.pickFirst()
		return
	}
	if s.conn != nil && s.conn.role == "draining" && s.conn.responses > 0 && s.bug == "leaves for a search" {
		s.disconnect()
	}
	switch rank := s.rank(s.conn); {
	case rank < rankUnverified:
		s.search()
	case rank == rankFollower && s.bug != "stays on a follower":
		s.seekLeader()
	}
}

func (s *subject) search() {
	for _, endpoint := range s.endpoints {
		s.resolve(endpoint)
	}
	all := s.candidates()
	if len(all) == 0 || len(s.resolving) > 0 && s.bug == "waits for lookups" {
		return
	}
	rank := s.rank(s.conn)
	if rank == rankUnusable || s.conn.role == "leaderless" {
		s.failAcquires(all)
	}
	if rank != rankUnusable && !s.searchPause.isOver() {
		return
	}
	if s.last != nil && s.bug == "forgets failures" {
		all = []*target{s.last}
	}
	s.dialNext(all)
	if !slices.ContainsFunc(all, func(a *target) bool { return a.dialed.Before(s.served) }) {
		s.dialNext(s.learned())
	}
}

// learn records the members of the subject's cluster.
func (s *subject) learn(cluster string, members []string) {
	isRestricted := os.Getenv("LOCKD_ENDPOINTS_ONLY") == "true" && s.bug != "ignores its restriction"
	if cluster == s.cluster && len(members) > 0 && !isRestricted && s.bug != "learns nothing" {
		s.members = members
	}
}

// learned returns the members that are no endpoints.
func (s *subject) learned() (all []*target) {
	for _, address := range s.members {
		if s.targets[address] == nil {
			s.targets[address] = &target{endpoint: address, address: address, learned: true}
		}
		if s.targets[address].learned {
			all = append(all, s.targets[address])
		}
	}
	slices.SortStableFunc(all, func(a, b *target) int { return a.dialed.Compare(b.dialed) })
	return all
}

func (s *subject) seekLeader() {
	c := s.conn
	isBusy := c.responses >= busyResponses || s.bug == "hurries to the leader"
	if isBusy && c.sought.IsZero() || time.Since(cmp.Or(c.sought, c.began)) > time.Minute {
		c.sought = time.Now()
	}
	if !c.sought.IsZero() {
		all := s.candidates()
		if c.learned || s.bug == "leaves its proxy" {
			all = append(all, s.learned()...)
		}
		s.dialNext(slices.DeleteFunc(all, func(a *target) bool {
			return a == c.target || a.hasFailed() || a.dialed.After(c.sought)
		}))
	}
}

// candidates returns the addresses, ordered by their latest dial or failure.
func (s *subject) candidates() (all []*target) {
	for _, endpoint := range s.endpoints {
		for i, address := range s.known[endpoint] {
			if s.targets[address] == nil {
				s.targets[address] = &target{endpoint: endpoint, address: address}
			}
			if i == 0 || s.bug != "dials one address" {
				all = append(all, s.targets[address])
			}
		}
	}
	age := func(a *target) time.Duration { return min(time.Since(a.dialed), time.Since(a.failed)) }
	slices.SortStableFunc(all, func(a, b *target) int { return cmp.Compare(age(b), age(a)) })
	return all
}

// dialNext counts every dial as a handshake, because TCP connects immediately on loopback.
func (s *subject) dialNext(candidates []*target) {
	for _, a := range candidates {
		if n := len(s.dials); n > 0 && s.cluster != "" {
			if since := time.Since(s.dials[n-1].began); since < time.Second/4 || n > 1 && since < 3*time.Second/2 {
				return
			}
		}
		isDialing := slices.ContainsFunc(s.dials, func(c *socket) bool { return c.target == a })
		hedges := s.bug == "hedges its dials" && time.Since(a.dialed) > time.Second/2
		if isDialing && !hedges || !a.pause.isOver() {
			continue
		}
		a.dialed = time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), s.dialTimeout(a))
		c := &socket{target: a, began: a.dialed, cancel: cancel, forMove: s.rank(s.conn) >= rankUnverified}
		s.dials = append(s.dials, c)
		go func() {
			defer cancel()
			refused := c.dial(ctx, s.bug)
			s.locked(func() { s.finishDial(c, refused, ctx.Err() != nil) })
		}()
	}
}

func (s *subject) dialTimeout(a *target) time.Duration {
	const longest = 16 * time.Second
	timeout := longest
	switch {
	case s.bug == "never ends a dial":
		return time.Hour
	case a.silent:
		timeout = time.Second / 2
	case len(s.targets) == 1, s.bug == "replaces slow handshakes":
		timeout = 2 * time.Second
	}
	for range a.timeouts {
		timeout = min(timeout*3/2, longest)
	}
	return timeout
}

func (s *subject) finishDial(c *socket, refused, timedOut bool) {
	i := slices.Index(s.dials, c)
	if i < 0 {
		s.discard(c)
		return
	}
	s.dials = slices.Delete(s.dials, i, i+1)
	c.refused = refused
	s.noteObstacle(c, c.obstacle)
	if c.tcp != nil {
		s.accepted = time.Now()
	}
	c.timeouts++
	if !timedOut {
		c.timeouts, c.silent = 0, false
	}
	switch {
	case c.ws == nil && c.forMove:
	case c.ws == nil:
		c.fail()
	case s.cluster == "":
		c.received = time.Now()
		s.first101s = append(s.first101s, c)
	case c.cluster != s.cluster && c.learned && s.bug != "trusts any member",
		c.cluster != s.cluster && (s.rank(s.conn) > rankUnusable || s.bug == "trusts the handshake's cluster"):
		c.close()
		c.fail()
	default:
		s.offer(c)
	}
}

func (a *target) fail() {
	a.failed = time.Now()
	a.pause.start(50*time.Millisecond, time.Second)
}

// offer uses a new connection if it is better than the current one.
func (s *subject) offer(c *socket) {
	if s.leavesSpare(c) {
		return
	}
	if s.rank(c) < rankUnverified {
		s.searchPause.start(time.Second/4, 4*time.Second)
	}
	if s.bug == "ends its dials at any node" && s.searchPause.length < 2*time.Second {
		s.closeDials()
	}
	if s.secret != "" && (s.rank(c) > s.rank(s.conn) || s.bug == "switches to any node") {
		s.use(c)
	} else {
		s.discard(c)
	}
}

// leavesSpare learns from a new connection, and closes it if its node is a spare.
func (s *subject) leavesSpare(c *socket) bool {
	s.learn(c.cluster, c.members)
	if c.role != "spare" {
		return false
	}
	if s.bug != "hides a spare" {
		s.trouble = "the node is a spare"
	}
	c.close()
	c.fail()
	return true
}

// pickFirst chooses the cluster and the first connection, once the other addresses have had time.
func (s *subject) pickFirst() {
	all := s.first101s
	if len(s.dials) > 0 && time.Since(all[0].received) < time.Second/2 {
		return
	}
	s.first101s = nil
	s.cluster = slices.MinFunc(all, func(a, b *socket) int {
		return cmp.Or(strings.Compare(a.endpoint, b.endpoint), strings.Compare(a.address, b.address))
	}).cluster
	if s.bug == "takes the fastest cluster" {
		s.cluster = all[0].cluster
	}
	slices.SortStableFunc(all, func(a, b *socket) int { return s.rank(b) - s.rank(a) })
	for _, c := range all {
		if !s.leavesSpare(c) && s.conn == nil && c.cluster == s.cluster {
			s.use(c)
		} else {
			c.close()
		}
	}
}

// noteResponse ends the search if the connection can serve.
func (s *subject) noteResponse(took time.Duration) {
	c := s.conn
	c.responses++
	if took < min(pingAfter, s.ttl/12) {
		s.connTimeouts = 0
	}
	if c.unhealthy {
		return
	}
	c.failed = time.Time{}
	if s.rank(c) < rankUnverified {
		return
	}
	s.searchPause, s.served = backoff{}, time.Now()
	for _, a := range s.targets {
		a.pause, a.refused = backoff{}, false
	}
	if c.sought.IsZero() && s.bug != "hurries to the leader" {
		s.closeDials()
	}
}

func (s *subject) closeDials() {
	for _, c := range s.dials {
		if s.bug != "keeps spares" {
			c.cancel()
		}
	}
	s.dials = nil
}

func (s *subject) discard(c *socket) {
	if s.bug == "keeps spares" {
		s.spare = c
	} else {
		c.close()
	}
}
