package etcd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// drawnKey follows the prefix, and begins the key that shows other processes the token that a hold
// has drawn. The token of a hold without one is the mod revision of its queue key.
const drawnKey = "lockd:drawn:"

// A drawnContent is the value of a drawn key. It is a format: see docs/internals/stores.md.
type drawnContent struct {
	Token api.Token `json:"token,omitempty"` // if it is not the drawn key's mod revision
}

// drawnKeyOf returns the drawn key for a key in a name's queue. Hexadecimal hides the name's
// slashes, and keeps the order of names.
func (b *Backend) drawnKeyOf(name, key string) string {
	return fmt.Sprintf("%s%s%x.%s", b.prefix, drawnKey, name, key[strings.LastIndexByte(key, '/')+1:])
}

// opReadDrawn returns the operation that reads the drawn keys of the names from first to last.
func (b *Backend) opReadDrawn(first, last string) clientv3.Op {
	return clientv3.OpGet(b.drawnKeyOf(first, ""), clientv3.WithRange(clientv3.GetPrefixRangeEnd(b.drawnKeyOf(last, ""))))
}

// drawnToken returns the token that a key in q has drawn, or 0. A drawn key that is older than the
// queue key has outlived an earlier hold.
func (b *Backend) drawnToken(q *queueAt, key *mvccpb.KeyValue) api.Token {
	var c drawnContent
	drawn := q.drawn[b.drawnKeyOf(q.name, string(key.Key))]
	if drawn == nil || drawn.ModRevision < key.CreateRevision || json.Unmarshal(drawn.Value, &c) != nil {
		return 0
	}
	return cmp.Or(c.Token, api.Token(drawn.ModRevision))
}

// withTokens has the state machine assign these tokens to the holds that start in do. b.mu is held.
func (b *Backend) withTokens(tokens []api.Token, do func()) {
	b.machine.State.UseTokens(tokens, b.machine.Own())
	do()
	b.machine.State.UseTokens(nil, b.machine.Own())
}

// drawFor returns a new revision at which a holder's key existed and its session was open. It
// returns 0 if that is no longer possible, or b is closed. Other processes take that revision for
// the hold's token, unless shown is not 0.
func (b *Backend) drawFor(p *queueKey, shown api.Token) api.Token {
	//fault:etcd-exchanged-token-not-stored shown -> 0
	value := encodeValue(drawnContent{Token: shown})
	for n := 0; ; n++ {
		r, err := b.write(p.session, change{
			work:       workHandOver(p.name),
			conditions: p.exists(),
			do: []clientv3.Op{
				clientv3.OpPut(b.drawnKeyOf(p.name, p.key), value, clientv3.WithLease(clientv3.LeaseID(p.session.id))),
			},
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
