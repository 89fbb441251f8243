package etcd

import (
	"math"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
)

// acquire executes an OpAcquire that may need queue keys: it creates them and applies the command.
func (b *Backend) acquire(s *session, c *api.Command) (api.Result, error) {
	b.mu.Lock()
	l := b.enqueue(c.Specs)
	b.mu.Unlock()
	l.await()
	b.mu.Lock()
	if !b.needsKeys(c) { // it was abandoned, or its owner got all the names, before its turn
		b.unlatch(l)
		b.mu.Unlock()
		return b.decide(c, true)
	}
	a := &acquire{session: s, command: *c, keys: b.newQueueKeys(s, c)}
	b.mu.Unlock()
	return b.settle(a, l)
}

// needsKeys reports whether an acquire is undecided, and its owner lacks one of its names. b.mu is
// held.
func (b *Backend) needsKeys(c *api.Command) bool {
	return b.machine.State.Executes(c) && !b.reenters(c)
}

// settle creates an acquire's queue keys, applies the command and releases the latch.
func (b *Backend) settle(a *acquire, l *latch) (response api.Result, err error) {
	taken, err := b.takeFresh(a)
	for err == nil && a.keys[0].created == 0 && b.machine.State.Admits(&a.command) { // the blocker left; create the key
		b.mu.Unlock()
		taken, err = b.takeFresh(a)
	}
	if err == nil {
		b.withTokens(taken.tokens, func() { response = b.apply(a, a.command) })
	}
	if a.accepted {
		b.keepOrder(a)
	} else {
		b.abandon(a.keys...)
	}
	b.unlatch(l)
	b.conclude(&a.command)
	return response, err
}

// takeFresh creates an acquire's queue keys and reconciles the queues. It returns with b.mu held,
// even on error.
func (b *Backend) takeFresh(a *acquire) (acquireReply, error) {
	taken, err := b.take(a)
	if err == nil {
		err = b.lockFresh(b.ctx, a.session.id)
	}
	if err != nil {
		b.check(a.session, err)
		b.mu.Lock()
		return taken, err
	}
	return taken, b.compareAll(a, &taken)
}

// compareAll reconciles the state machine with the keys that are ahead of a's. b.mu is held.
func (b *Backend) compareAll(a *acquire, taken *acquireReply) error {
	for i, p := range a.keys {
		if err := b.compare(&taken.queues[i], p.before(), len(b.nameOf(p.name).waits) == 0); err != nil {
			return err
		}
	}
	return nil
}

// before returns the revision below which other keys are ahead of p. If p does not exist, all keys
// are.
func (p *queueKey) before() int64 {
	if p.created == 0 {
		return math.MaxInt64
	}
	return p.created
}

// An acquireReply is etcd's response to an acquire: the queues and, if it wrote keys, a token.
type acquireReply struct {
	queues []queueAt
	tokens []api.Token
}

// take creates an acquire's queue keys in one transaction. A non-waiting acquire creates them only
// if it can be granted.
func (b *Backend) take(a *acquire) (acquireReply, error) {
	put := b.enqueueTxn(a)
	if a.command.Wait == 0 {
		for _, p := range a.keys { // require empty queues
			from, to := b.queueRange(p.name)
			put.conditions = append(put.conditions, clientv3.Compare(clientv3.CreateRevision(from).WithRange(to), "=", 0))
		}
	}
	for {
		r, err := b.write(a.session, put)
		if err != nil {
			return acquireReply{}, err
		}
		t := b.parseReply(a, r)
		if a.keys[0].created > 0 {
			if r.Succeeded || r.Header.Revision == a.keys[0].created { // or by an attempt whose response was lost
				t.tokens = []api.Token{api.Token(r.Header.Revision)}
			}
			return t, nil
		}
		if free, err := b.admits(a, &t); err != nil || !free {
			return t, err
		}
		// The acquire is compatible with the queues, provided that no key has been added since.
		put.conditions = put.conditions[:0]
		for _, p := range a.keys {
			from, to := b.queueRange(p.name)
			put.conditions = append(put.conditions,
				clientv3.Compare(clientv3.CreateRevision(from).WithRange(to), "<", r.Header.Revision+1))
		}
	}
}

// enqueueTxn returns the transaction that creates an acquire's keys and reads their queues.
func (b *Backend) enqueueTxn(a *acquire) change {
	c := change{work: workEnqueue}
	if a.rejoining { // a wait that ends meanwhile must not blame a holder
		c.work = workHandOver(a.keys[0].name)
	}
	for _, p := range a.keys {
		c.do = append(c.do, clientv3.OpPut(p.key, encodeValue(p.content), clientv3.WithLease(clientv3.LeaseID(a.session.id))))
	}
	for _, p := range a.keys {
		look := b.opReadQueue(p.name)
		c.do, c.otherwise = append(c.do, look), append(c.otherwise, look)
	}
	return c
}

// opReadQueue returns the operation that reads a name's queue.
func (b *Backend) opReadQueue(name string) clientv3.Op {
	from, to := b.queueRange(name)
	return clientv3.OpGet(from, clientv3.WithRange(to),
		clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
}

// parseReply parses the response to enqueueTxn and records the create revisions of the keys that
// exist.
func (b *Backend) parseReply(a *acquire, r *clientv3.TxnResponse) acquireReply {
	responses := r.Responses
	if r.Succeeded {
		responses = responses[len(a.keys):]
	}
	var t acquireReply
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, p := range a.keys {
		q := b.seenQueue(p.name, r.Header.Revision, responses[i].GetResponseRange().Kvs)
		p.created = q.createdOf(p.key)
		p.written = p.created
		t.queues = append(t.queues, q)
	}
	return t
}

// admits reports whether the state machine would grant an acquire that has no keys yet.
func (b *Backend) admits(a *acquire, t *acquireReply) (bool, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range t.queues {
		if err := b.compare(&t.queues[i], math.MaxInt64, len(b.nameOf(t.queues[i].name).waits) == 0); err != nil {
			return false, err
		}
	}
	return b.machine.State.Admits(&a.command), nil
}
