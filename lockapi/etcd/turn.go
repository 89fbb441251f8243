package etcd

import "github.com/lockd-io/lockd/fsm/api"

// A turn orders a command's etcd request after earlier ones for any of the same names, so that the
// state machine sees local keys in the same order as etcd.
type turn struct {
	names []string
	ahead []*turn       // its predecessor for each name
	over  chan struct{} // closed when its successors may proceed
}

// enqueue takes a turn for distinct names. b.mu is held.
func (b *Backend) enqueue(specs []api.LockSpec) *turn {
	t := &turn{over: make(chan struct{})}
	for _, w := range specs {
		n := b.nameOf(w.Name)
		t.names = append(t.names, w.Name)
		if n.turn != nil {
			t.ahead = append(t.ahead, n.turn)
		}
		n.turn = t
	}
	return t
}

// await waits for a turn.
func (t *turn) await() {
	for _, other := range t.ahead {
		<-other.over
	}
	t.ahead = nil
}

// pass ends a turn, which must have been awaited. b.mu is held.
func (b *Backend) pass(t *turn) {
	close(t.over)
	for _, of := range t.names {
		if n := b.names[of]; n.turn == t {
			n.turn = nil
		}
	}
	b.tidy(t.names...)
}
