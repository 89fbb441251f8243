package etcd

import (
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// tokenKey is the key that is written to draw a token, after the prefix. It is in no queue.
// Only its revision matters: no release may store anything in it.
const tokenKey = "lockd:token"

// withTokens has the state machine assign these tokens to the holds that start in do. b.mu is held.
func (b *Backend) withTokens(tokens []api.Token, do func()) {
	b.machine.State.UseTokens(tokens, b.machine.Own())
	do()
	b.machine.State.UseTokens(nil, b.machine.Own())
}

// drawFor returns a new revision at which a holder's key existed and its session was
// open. It returns 0 if that is no longer possible, or b is closed.
func (b *Backend) drawFor(p *queueKey) api.Token {
	for n := 0; ; n++ {
		r, err := b.write(p.session, change{
			work:       workHandOver(p.name),
			conditions: p.exists(),
			do:         []clientv3.Op{clientv3.OpPut(b.prefix+tokenKey, "")},
		})
		switch {
		case err == nil && r.Succeeded:
			return api.Token(r.Header.Revision)
		case err == nil:
			b.miss(p)
			return 0
		case errors.Is(err, errGone):
			b.check(p.session, err)
			return 0
		case !wait.For(b.ctx, nil, backend.PauseAfter(nil, n)):
			return 0
		}
	}
}
