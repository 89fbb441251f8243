package machine

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/internal/delivery"
)

// Withdrawals tracks the waiters that have left the state machine's queue, but not yet the external
// store's. They can still block other processes, so their clients must not learn that they have
// left: neither from the response to an OpAbandon nor from a timeout event. The backend's mutex
// guards it. The zero value is ready to use.
type Withdrawals struct {
	pending map[waiterID]*withdrawal
	unsent  []waiterID
}

type waiterID struct {
	session api.SessionID
	seq     api.Seq
}

type withdrawal struct {
	done    chan struct{}
	timeout *api.Outcome // held back
}

// Add records that the backend's next request removes a waiter from the store.
func (w *Withdrawals) Add(session api.SessionID, seq api.Seq) {
	if w.pending == nil {
		w.pending = make(map[waiterID]*withdrawal)
	}
	if id := (waiterID{session, seq}); w.pending[id] == nil {
		w.pending[id] = &withdrawal{done: make(chan struct{})}
		w.unsent = append(w.unsent, id)
	}
}

// Send records that the backend sends that request. It must call confirm after the response.
func (w *Withdrawals) Send(readers *delivery.Table) (confirm func()) {
	sent := w.unsent
	w.unsent = nil
	return func() {
		for _, id := range sent {
			if timeout := w.pending[id].timeout; timeout != nil {
				readers.Deliver(timeout)
			}
			close(w.pending[id].done)
			delete(w.pending, id)
		}
	}
}

// Awaited returns what the response to c must wait for, or nil.
func (w *Withdrawals) Awaited(c *api.Command) <-chan struct{} {
	if p := w.pending[waiterID{c.Session, c.Target}]; p != nil && c.Op == api.OpAbandon {
		return p.done
	}
	return nil
}

// HoldBack reports whether an event must wait for a withdrawal, whose confirmation delivers it.
func (w *Withdrawals) HoldBack(o *api.Outcome) bool {
	p := w.pending[waiterID{o.Key.Session, o.Key.Seq}]
	if p == nil || o.Result.Status != api.StatusTimeout {
		return false
	}
	timeout := *o
	p.timeout = &timeout
	return true
}
