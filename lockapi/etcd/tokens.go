package etcd

import (
	"context"
	"errors"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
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
	b.machine.State.UseTokens(tokens, b.machine.Own())
	do()
	b.machine.State.UseTokens(nil, b.machine.Own())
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

// drawFor returns a new revision at which a holder's key existed and this process owned its
// session. It returns 0 if that is no longer possible, or b is closed.
func (b *Backend) drawFor(p *queueKey) api.Token {
	for n := 0; ; n++ {
		r, err := b.write(p.session, change{
			conditions: []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(p.key), "=", p.created)},
			do:         []clientv3.Op{clientv3.OpPut(b.prefix+tokenKey, "")},
		})
		switch {
		case err == nil && r.Succeeded:
			return api.Token(r.Header.Revision)
		case err == nil:
			b.miss(p)
			return 0
		case errors.Is(err, errGone), errors.Is(err, errFenced):
			b.check(p.session, err)
			return 0
		case !wait.For(b.ctx, nil, backend.PauseAfter(nil, n)):
			return 0
		}
	}
}
