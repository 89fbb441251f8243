package etcd

import "github.com/lockd-io/lockd/fsm/api"

// A latch orders a command's etcd request after earlier ones for any of the same names, so that the
// state machine sees local keys in the same order as etcd.
type latch struct {
	names []string
	ahead []*latch      // its predecessor for each name
	over  chan struct{} // closed when its successors may proceed
}

// enqueue requests a latch for distinct names. b.mu is held.
func (b *Backend) enqueue(specs []api.LockSpec) *latch {
	l := &latch{over: make(chan struct{})}
	for _, w := range specs {
		n := b.nameOf(w.Name)
		l.names = append(l.names, w.Name)
		if n.latch != nil {
			l.ahead = append(l.ahead, n.latch)
		}
		n.latch = l
	}
	return l
}

// await waits for the earlier latches.
func (l *latch) await() {
	for _, other := range l.ahead {
		<-other.over
	}
	l.ahead = nil
}

// unlatch releases a latch, which must have been awaited. b.mu is held.
func (b *Backend) unlatch(l *latch) {
	close(l.over)
	for _, of := range l.names {
		if n := b.names[of]; n.latch == l {
			n.latch = nil
		}
	}
	b.tidy(l.names...)
}
