package etcd

import (
	"context"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
)

// tokenKey is the key that is written to draw a token, after the prefix. It is in no queue.
const tokenKey = "lockd:token"

// draw returns n tokens, starting with revision. A token is the etcd revision of a write by this
// process, so it is unique and higher than all earlier ones.
func (b *Backend) draw(revision int64, n int) []api.Token {
	tokens := make([]api.Token, max(n, 1))
	tokens[0] = api.Token(revision)
	var all sync.WaitGroup
	for i := range tokens[1:] {
		all.Go(func() { tokens[i+1] = api.Token(b.drawOne()) })
	}
	all.Wait()
	slices.Sort(tokens)
	return tokens
}

// withTokens has the state machine assign these tokens to the holds that start in do. b.mu is held.
func (b *Backend) withTokens(tokens []api.Token, do func()) {
	for _, t := range tokens {
		b.reached = max(b.reached, t)
	}
	b.machine.State.UseTokens(tokens, b.machine.Own())
	do()
	b.machine.State.UseTokens(nil, b.machine.Own())
}

// publish delivers an event. If more holds started than there were tokens, the state machine kept
// counting. Events are then held back until etcd reaches the last token, so that the next holder
// gets a higher one. b.mu is held.
func (b *Backend) publish(o *api.Outcome) {
	switch {
	case b.withdrawn.HoldBack(o):
	case b.awaitedTokens() != nil:
		b.late = append(b.late, *o)
	default:
		b.readers.Deliver(o)
	}
}

// awaitedTokens returns a channel that is closed when etcd's revision reaches the last token, or
// nil if it has. b.mu is held.
func (b *Backend) awaitedTokens() <-chan struct{} {
	if b.caughtUp == nil && b.issued > b.reached {
		b.caughtUp = make(chan struct{})
		b.machine.Go(b.catchUp)
	}
	return b.caughtUp
}

// catchUp writes to etcd until its revision reaches the last token.
func (b *Backend) catchUp() {
	for b.ctx.Err() == nil {
		revision := api.Token(b.drawOne())
		b.mu.Lock()
		b.reached = max(b.reached, revision)
		if b.reached >= b.issued {
			for i := range b.late {
				b.readers.Deliver(&b.late[i])
			}
			close(b.caughtUp)
			b.late, b.caughtUp = nil, nil
			b.mu.Unlock()
			return
		}
		b.mu.Unlock()
	}
}

// drawOne returns a new revision, or 0 if b is closed.
func (b *Backend) drawOne() int64 {
	r, err := try(b, func(ctx context.Context) (*clientv3.PutResponse, error) {
		return b.client.Put(ctx, b.prefix+tokenKey, "")
	})
	if err != nil {
		return 0
	}
	return r.Header.Revision
}
