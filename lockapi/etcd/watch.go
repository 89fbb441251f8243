package etcd

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm"
)

// queue adds a, which waits, to those of a name. b.mu is held.
func (b *Backend) queue(a *acquire, of string) {
	n := b.nameOf(of)
	n.waits = append(n.waits, a)
	if !n.watched {
		n.watched = true
		b.machine.Go(func() { b.watch(of, n) })
	}
}

// unqueue takes a, which has left, out of them.
func (b *Backend) unqueue(a *acquire, of string) {
	n := b.nameOf(of)
	n.waits = slices.DeleteFunc(n.waits, func(other *acquire) bool { return other == a })
	n.wake()
}

// watch hands over a name, as long as anybody of this process waits for it.
func (b *Backend) watch(of string, n *name) {
	for {
		b.mu.Lock()
		first := b.firstOf(n)
		if len(n.waits) == 0 || b.ctx.Err() != nil {
			n.watched = false
			b.tidy(of)
			b.mu.Unlock()
			return
		}
		var ahead []otherPlace
		if first != nil {
			ahead = n.inTheWayOf(first.placeOf(of))
		}
		b.mu.Unlock()
		if b.isOneGone(ahead, n.news) {
			b.handOver(first, of)
		}
	}
}

// firstOf is the first who waits for a name that its owner does not hold. Nobody behind it can be granted before. b.mu is held.
func (b *Backend) firstOf(n *name) *acquire {
	for _, a := range n.waits {
		if !b.reenters(&fsm.Command{Session: a.session.id, Owner: a.command.Owner, Specs: []fsm.LockSpec{a.placeOf(n.of).content.want(n.of)}}) {
			return a
		}
	}
	return nil
}

// inTheWayOf lists the places of which one must be deleted before p can be granted: the last ones before p that keep it out by
// themselves. So whoever leaves wakes one process, or, of a semaphore, as many as there may be holders.
func (n *name) inTheWayOf(p *place) (all []otherPlace) {
	free := int64(p.content.Limit) - int64(p.content.Permits) - n.permits
	for _, s := range slices.Backward(n.others) {
		switch {
		case s.created > p.created || p.content.Mode == fsm.Shared && s.want.Mode == fsm.Shared:
			continue
		case p.content.Mode != fsm.Counted:
			return []otherPlace{*s}
		case free < 0:
			return all
		}
		all = append(all, *s)
		free -= int64(s.want.Permits)
	}
	return all
}

// isOneGone waits until one of some places is deleted. It returns false if there is other news.
func (b *Backend) isOneGone(places []otherPlace, news <-chan struct{}) bool {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(b.ctx))
	defer cancel()
	gone := make(chan struct{}, 1)
	for _, p := range places {
		deleted := b.client.Watch(ctx, p.key, clientv3.WithRev(p.seen+1), clientv3.WithFilterPut())
		b.machine.Go(func() {
			for r := range deleted {
				if len(r.Events) > 0 || r.Err() != nil { // after an error, the queue is read again
					break
				}
			}
			select {
			case gone <- struct{}{}:
			default:
			}
		})
	}
	select {
	case <-gone:
		return b.ctx.Err() == nil
	case <-news:
		return false
	case <-b.ctx.Done():
		return false
	}
}

// handOver has the machine see who has left the queue of a name, and grant it to a if nobody is in the way any more.
func (b *Backend) handOver(a *acquire, of string) {
	p := a.placeOf(of)
	r, err := b.write(a.session, change{
		conditions: []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(p.key), "=", p.created)},
		// The write draws the token.
		do:        []clientv3.Op{clientv3.OpPut(p.key, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease()), b.opLook(of)},
		otherwise: []clientv3.Op{b.opLook(of)},
	})
	if err != nil {
		b.check(a.session, err)
		return
	}
	b.mu.Lock()
	grants := b.nameOf(of).nextGrants()
	b.mu.Unlock()
	var tokens []fsm.Token
	if r.Succeeded {
		tokens = b.draw(r.Header.Revision, grants)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.ended > 0 || !r.Succeeded { // a waits no more, or somebody else has deleted its place
		if p.ended == 0 {
			b.lose(a.session)
		}
		return
	}
	q := b.seenQueue(of, r.Header.Revision, r.Responses[1].GetResponseRange().Kvs)
	b.with(tokens, func() { _ = b.compare(&q, 0, true) }) // it adds nobody
	b.flush()
}
