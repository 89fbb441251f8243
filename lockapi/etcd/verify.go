package etcd

import (
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
)

// verify checks that all of a session's queue keys exist.
func (b *Backend) verify(s *session) error {
	var places []*queueKey
	b.mu.Lock()
	for of, h := range b.holds {
		if of.session == s.id {
			places = append(places, h.keys...)
		}
	}
	for _, a := range b.waits {
		if a.session == s {
			places = append(places, a.keys...)
		}
	}
	b.mu.Unlock()
	return b.verifyKeys(s, places)
}

// verifyKeys reads keys of a session, and ends what depends on the missing ones.
func (b *Backend) verifyKeys(s *session, places []*queueKey) error {
	return inBatches(&b.batch, places, func(some []*queueKey) error {
		c := change{work: workVerify}
		for _, p := range some {
			c.do = append(c.do, clientv3.OpGet(p.key, clientv3.WithCountOnly()))
		}
		r, err := b.write(s, c)
		if err != nil {
			return err
		}
		for i, p := range some {
			if r.Responses[i].GetResponseRange().Count == 0 {
				b.miss(p)
			}
		}
		return nil
	})
}

// miss handles a queue key that is missing from etcd. The grants that depend on it are lost. So is
// the session if it was a waiter's key, because other waiters may have overtaken it, or if a grant
// has other names, which ending the grant would free under their holder.
func (b *Backend) miss(p *queueKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.ended > 0 { // ended in the meantime
		return
	}
	for _, a := range b.waits {
		if slices.Contains(a.keys, p) {
			b.lose(p.session)
			return
		}
	}
	for grant, a := range b.grants {
		if a.session == p.session && a.command.Owner == p.content.Owner &&
			slices.ContainsFunc(a.command.Specs, func(w api.LockSpec) bool { return w.Name == p.name }) &&
			(p.content.Mode != api.Counted || slices.Contains(a.keys, p)) {
			//fault:etcd-frees-lost-hold false
			if len(a.command.Specs) > 1 {
				b.lose(p.session)
				continue
			}
			b.machine.State.Lose(p.session.id, grant)
		}
	}
	b.apply(nil)
	b.flush()
}
