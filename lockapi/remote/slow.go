package remote

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// On a slow network, every node seems to hang. Longer timeouts would delay each failover, so the
// client keeps the short ones, and corrects itself when a node turns out to be merely slow.

// handshakes tracks the addresses at which a dial has timed out.
type handshakes struct {
	measuring sync.Map // address -> nil, during measureHandshake
	took      sync.Map // address -> time.Duration, until the next dial that is not canceled
}

// dial connects to one of the endpoint's addresses and waits for the node's Hello. After a timeout,
// it finds out in the background whether a later dial needs more time.
func (b *Backend) dial(ctx context.Context, endpoint, address string) (*link, error) {
	timeout := cmp.Or(b.options.helloTimeout, helloTimeout)
	took, measured := b.handshakes.took.Load(address)
	if measured {
		timeout = max(timeout, 2*took.(time.Duration))
	}
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l, err := b.openLink(within, endpoint, address)
	if ctx.Err() != nil {
		return l, err
	}
	if measured {
		b.handshakes.took.Delete(address)
	}
	if err != nil && within.Err() != nil {
		b.work.Go(func() { b.measureHandshake(endpoint, address) })
	}
	return l, err
}

// measureHandshake records how long it takes to connect, unless that is already being measured.
func (b *Backend) measureHandshake(endpoint, address string) {
	if _, running := b.handshakes.measuring.LoadOrStore(address, nil); running {
		return
	}
	defer b.handshakes.measuring.Delete(address)
	ctx, cancel := context.WithTimeout(b.ctx, helloTimeoutMax)
	defer cancel()
	began := time.Now()
	if l, err := b.openLink(ctx, endpoint, address); err == nil {
		b.handshakes.took.Store(address, time.Since(began))
		l.close()
	}
}

// A doubt is the state of a link when the client began to look for another.
type doubt struct {
	since         time.Duration // by clock
	respondedUpTo time.Duration
}

// doubt returns the zero value if l is nil.
func (b *Backend) doubt(l *link) doubt {
	if l == nil {
		return doubt{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return doubt{clock(), l.progress.respondedUpTo}
}

// reinstate reports whether l was only slow, and if so clears the suspicion. That is the case once
// it has caught up with the commands that were pending at d. A new link would be no faster, and
// would hold back every renewal until its session was attached.
func (b *Backend) reinstate(l *link, d doubt) bool {
	if l == nil || !l.works() || l.kept.Load() || l.hello.Load().GetDraining() {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if l.progress.respondedUpTo == d.respondedUpTo {
		return false
	}
	for a := range b.pending.All() {
		if a.State.started <= d.since {
			return false
		}
	}
	l.suspect.Store(false)
	if l.failed.Load() { // read last, because markSuspect needs no mutex
		l.suspect.Store(true)
		return false
	}
	b.checkOverdueLater(l) // it stops while the link is suspect
	return true
}
