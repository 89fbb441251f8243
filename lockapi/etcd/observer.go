package etcd

import (
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// noLease is the session of keys without a lease.
const noLease fsm.SessionID = 1

// An observer is a scratch state machine that replays one queue.
type observer struct {
	state    *fsm.State
	sessions map[fsm.SessionID]fsm.Seq // each session's last sequence number
}

func newObserver() *observer {
	return &observer{state: fsm.New(), sessions: make(map[fsm.SessionID]fsm.Seq)}
}

func (o *observer) apply(c fsm.Command) fsm.Result {
	return o.state.Apply(o.state.Applied()+1, 1, &fsm.Entry{Term: 1, Commands: []fsm.Command{c}})[0].Result
}

// add adds the next key in the queue. Its lease ID is the session ID.
func (o *observer) add(name string, kv *mvccpb.KeyValue) {
	c, ours := contentOf(kv)
	if !ours {
		c.Owner = string(kv.Key[strings.LastIndexByte(string(kv.Key), '/')+1:])
	}
	id := max(fsm.SessionID(kv.Lease), noLease)
	if _, known := o.sessions[id]; !known {
		o.sessions[id] = 0
		o.state.NextSession(id)
		o.apply(fsm.Command{
			Op: fsm.OpOpen, Nonce: backend.NewNonce(), Secret: fsm.Secret{1}, TTL: fsm.TTLMax, Label: c.Label,
		})
	}
	token := c.Token
	if token == 0 {
		token = fsm.Token(kv.ModRevision)
	}
	o.state.UseTokens([]fsm.Token{token}, 0)
	enterAs(c.want(name), ours, func(w fsm.LockSpec) fsm.Result {
		o.sessions[id]++
		return o.apply(fsm.Command{
			Op: fsm.OpAcquire, Session: id, Incarnation: 1, Seq: o.sessions[id], Mark: o.sessions[id], Owner: c.Owner,
			Specs: []fsm.LockSpec{w}, Wait: fsm.Forever,
		})
	})
}

// enterAs acquires a name on behalf of a queue key. Keys of non-lockd clients (ours is false) also
// exclude semaphore holders, by requesting all permits.
func enterAs(w fsm.LockSpec, ours bool, acquire func(fsm.LockSpec) fsm.Result) (fsm.LockSpec, fsm.Result) {
	r := acquire(w)
	if !ours && r.Status == fsm.StatusKindConflict {
		w.Kind = fsm.KindSemaphore
		w.Mode = fsm.Counted
		w.Permits = 1
		w.Limit = 1
		r = acquire(w)
		if r.Status == fsm.StatusLimitConflict {
			w.Permits, w.Limit = r.SemaphoreLimit(), r.SemaphoreLimit()
			r = acquire(w)
		}
	}
	return w, r
}
