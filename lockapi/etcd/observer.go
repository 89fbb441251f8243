package etcd

import (
	"crypto/rand"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// noLease is the session of keys without a lease.
const noLease api.SessionID = 1

// An observer is a scratch state machine that replays one queue.
type observer struct {
	state    *fsm.State
	sessions map[api.SessionID]api.Seq // each session's last sequence number
	foreign  map[string]string         // the keys that are not requests, by the owner that stands for each
}

func newObserver() *observer {
	return &observer{state: fsm.New(), sessions: make(map[api.SessionID]api.Seq), foreign: make(map[string]string)}
}

func (o *observer) apply(c api.Command) api.Result {
	return o.state.Apply(o.state.Applied()+1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{c}})[0].Result
}

// add adds the next key in the queue, with its token as a holder. Its lease ID is the session ID.
func (o *observer) add(name string, kv *mvccpb.KeyValue, token api.Token) {
	c, ours := contentOf(kv)
	switch {
	case !isRequest(kv): // its name might not be a valid owner
		c.Owner = rand.Text()
		o.foreign[c.Owner] = string(kv.Key)
	case !ours:
		c.Owner = string(kv.Key[strings.LastIndexByte(string(kv.Key), '/')+1:])
	}
	id := max(api.SessionID(kv.Lease), noLease)
	if _, known := o.sessions[id]; !known {
		o.sessions[id] = 0
		o.state.NextSession(id)
		o.apply(api.Command{
			Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.TTLMax, Label: c.Label,
		})
	}
	o.state.UseTokens([]api.Token{token}, 0)
	enterAs(c.want(name), func(w api.LockSpec) api.Result {
		o.sessions[id]++
		return o.apply(api.Command{
			Op: api.OpAcquire, Session: id, Seq: o.sessions[id], Mark: o.sessions[id], Owner: c.Owner,
			Specs: []api.LockSpec{w}, Wait: api.Forever,
		})
	})
}

// enterAs acquires a name on behalf of a queue key. If the name is in use as another kind or with
// another limit, the key requests all of it. Its client might hold the name later: a plain etcd
// client ignores conflicts, and a lockd process might find that the conflict has ended.
func enterAs(w api.LockSpec, acquire func(api.LockSpec) api.Result) (api.LockSpec, api.Result) {
	r := acquire(w)
	if r.Status == api.StatusKindConflict {
		if w.Kind == api.KindSemaphore {
			w = api.LockSpec{Name: w.Name, Kind: api.KindLock, Mode: api.Exclusive}
		} else {
			w = api.LockSpec{Name: w.Name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 1}
		}
		r = acquire(w)
	}
	if r.Status == api.StatusLimitConflict {
		w.Permits, w.Limit = r.SemaphoreLimit(), r.SemaphoreLimit()
		r = acquire(w)
	}
	return w, r
}
