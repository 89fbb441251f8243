package etcd

import (
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// withTokens has the state machine assign these tokens to the holds that start in do. b.mu is held.
func (b *Backend) withTokens(tokens []api.Token, do func()) {
	b.machine.State.UseTokens(tokens, b.machine.Own())
	do()
	b.machine.State.UseTokens(nil, b.machine.Own())
}

// drawFor rewrites a holder's key, and returns a new revision at which it existed and its session
// was open. It returns 0 if that is no longer possible, or b is closed. Other processes take that
// revision for the hold's token, unless shown is not 0.
func (b *Backend) drawFor(p *queueKey, shown api.Token) api.Token {
	value := p.content
	//fault:etcd-exchanged-token-not-stored shown -> 0
	value.Revision = shown
	for n := 0; ; n++ {
		r, err := b.write(p.session, change{
			work:       workHandOver(p.name),
			conditions: p.exists(),
			do:         []clientv3.Op{clientv3.OpPut(p.key, encodeValue(value), clientv3.WithIgnoreLease())},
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
