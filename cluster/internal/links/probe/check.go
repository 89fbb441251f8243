package probe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
)

// A probe stream can outlive the link's use to Raft: it needs no new handshake, and its messages
// are small. A check does what a new leader would have to do. It runs only on request.

const (
	// checkTimeout allows for the eight round trips of a check at 200 ms each, or for a lost SYN
	// on a short link. See peers.Peers.Limit.
	checkTimeout = 2500 * time.Millisecond
	// checkReuse is how long a success serves callers that poll.
	checkReuse = 10 * time.Second
	// checkWait is how long those callers wait, which is enough on a local network.
	checkWait = 100 * time.Millisecond
	// largeSize exceeds the largest jumbo frame.
	largeSize = 16 << 10
	// leadingFrames are empty, and precede the large one. crypto/tls keeps a connection's first
	// records small, and each would fit through a path that drops jumbo frames.
	leadingFrames = 16
)

// checks are the checks of the link to one voter. Prober.mu guards them.
type checks struct {
	running chan struct{}    // closed when the shared check ends; nil if there is none
	last    *admin.LinkCheck // nil if the link's state is unknown
	lastAt  time.Duration
}

// CheckLinks checks the links to the given voters now, and returns the results by ID. It takes at
// most as long as one check.
func (p *Prober) CheckLinks(ctx context.Context, voters []member.Ref) map[string]admin.LinkCheck {
	all := make(map[string]admin.LinkCheck)
	var running sync.WaitGroup
	for _, who := range voters {
		running.Go(func() {
			result := p.check(ctx, who)
			p.mu.Lock()
			defer p.mu.Unlock()
			all[who.ID] = result
			if other := p.peers[who]; other != nil {
				other.checks.last, other.checks.lastAt = &result, p.Now()
			}
		})
	}
	running.Wait()
	return all
}

// RecentLinks returns the latest result for each other voter that has one. It first checks the
// links without a recent success, but waits at most checkWait: a slower check continues until ctx
// ends, and serves the next call.
func (p *Prober) RecentLinks(ctx context.Context) map[string]admin.LinkCheck {
	waiting, cancel := context.WithTimeout(ctx, checkWait)
	defer cancel()
	for _, done := range p.startChecks(ctx) {
		select {
		case <-done:
		case <-waiting.Done():
		}
	}
	all := make(map[string]admin.LinkCheck)
	p.mu.Lock()
	defer p.mu.Unlock()
	for who, other := range p.peers {
		if other.checks.last != nil {
			all[who.ID] = *other.checks.last
		}
	}
	return all
}

// startChecks ensures that each link has a recent success or a check in flight, and returns the
// channels of those checks.
func (p *Prober) startChecks(ctx context.Context) (all []chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for who, other := range p.peers {
		c := &other.checks
		if c.last != nil && c.last.Fault == "" && p.Now()-c.lastAt < checkReuse {
			continue
		}
		if c.running == nil {
			c.running = make(chan struct{})
			go func() {
				p.CheckLinks(ctx, []member.Ref{who})
				p.mu.Lock()
				defer p.mu.Unlock()
				close(c.running)
				c.running = nil
			}()
		}
		all = append(all, c.running)
	}
	return all
}

// forgetSuccess keeps a voter that has stopped from looking reachable for checkReuse.
func (p *Prober) forgetSuccess(who member.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if other := p.peers[who]; other != nil && other.checks.last != nil && other.checks.last.Fault == "" {
		other.checks.last = nil
	}
}

// check opens a new stream, which must pass the same checks as Raft's, and calls echoLarge.
func (p *Prober) check(ctx context.Context, who member.Ref) admin.LinkCheck {
	limit := p.Peers.Limit(checkTimeout)
	deadline := time.Now().Add(limit)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	failed := func(fault admin.LinkFault, err error) admin.LinkCheck {
		if !time.Now().Before(deadline) { // err would only say which timer fired first
			err = fmt.Errorf("no response within %v", limit)
		}
		return admin.LinkCheck{Fault: fault, Error: fmt.Sprintf("%.400s", err)}
	}
	at, _ := p.Peers.Locate(who.ID) // without an address, the dial fails
	conn, err := p.Peers.DialAt(ctx, transport.KindProbe, at)
	if errors.As(err, new(*pki.Problem)) {
		return failed(admin.LinkTLS, err)
	}
	if err != nil {
		return failed(admin.LinkConnect, err)
	}
	s, done := open(ctx, conn)
	defer done()
	if err := s.echoLarge(); err != nil {
		return failed(admin.LinkLarge, err)
	}
	return admin.LinkCheck{}
}

// echoLarge sends a large frame, and waits until the peer has returned it.
func (s stream) echoLarge() error {
	for range leadingFrames {
		if err := s.out.Write(frameEcho); err != nil {
			return err
		}
	}
	if err := s.out.Write(frameEcho, make([]byte, largeSize)); err != nil {
		return err
	}
	for {
		if _, body, err := s.in.Read(); err != nil || len(body) == largeSize {
			return err
		}
	}
}
