package etcd

import "github.com/lockd-io/lockd/fsm"

// A turn has a command ask etcd after those that want any of the same names: so the machine sees the places of this process in
// the order that they have in etcd.
type turn struct {
	names []string
	ahead []*turn       // the last before it, of each name
	over  chan struct{} // closed when the next may ask
}

// enqueue takes a turn for the names of a command. b.mu is held.
func (b *Backend) enqueue(c *fsm.Command) *turn {
	t := &turn{over: make(chan struct{})}
	for _, w := range c.Specs {
		n := b.nameOf(w.Name)
		if t.names = append(t.names, w.Name); n.turn != nil {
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

// pass ends a turn, which must have come. b.mu is held.
func (b *Backend) pass(t *turn) {
	close(t.over)
	for _, of := range t.names {
		if n := b.names[of]; n.turn == t {
			n.turn = nil
		}
	}
	b.tidy(t.names...)
}
