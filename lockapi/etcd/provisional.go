package etcd

import (
	"context"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A token is the revision of a write by this process. An acquire or a handoff yields one. If more
// holds start, or it has been overtaken, the state machine assigns provisional tokens. Their
// revisions are drawn afterwards, and replace them in all that a client sees. A guessed revision
// could be another process's token. A revision that goes to another hold than the one whose key it
// has written counts as provisional too.

// endedTokensMax bounds how many ended holds keep their revision, for events and retried commands.
const endedTokensMax = 1 << 14

// provisionalTokens maps provisional tokens to revisions. Backend.mu guards it.
type provisionalTokens struct {
	revisions map[api.Token]api.Token // 0 until drawn
	ended     []api.Token             // oldest first
	undrawn   []undrawnToken
	drawn     chan struct{} // closed when some of undrawn are drawn; nil if there are none
	late      []api.Outcome // events that wait for a revision, and those behind them
}

type undrawnToken struct {
	key   *queueKey
	token api.Token
	after []*queueKey // its predecessors
}

// track withholds a new hold's token if it is provisional, or others cannot see it yet. b.mu is
// held.
func (b *Backend) track(key *queueKey, token api.Token) {
	//fault:etcd-keeps-another-keys-revision token != api.Token(key.written) -> token >= fsm.TokenProvisional
	key.draws = token != api.Token(key.written)
	after := b.deleting.of(key)
	if !key.draws && len(after) == 0 {
		return
	}
	p := &b.provisional
	p.revisions[token] = 0
	p.undrawn = append(p.undrawn, undrawnToken{key, token, after})
	if p.drawn == nil {
		p.drawn = make(chan struct{})
		b.machine.Go(b.drawProvisional)
	}
}

// end records the end of a hold.
func (p *provisionalTokens) end(token api.Token) {
	if _, tracked := p.revisions[token]; !tracked {
		return
	}
	p.ended = append(p.ended, token)
	for len(p.ended) > endedTokensMax && !p.isUndrawn(p.ended[0]) {
		delete(p.revisions, p.ended[0])
		p.ended = p.ended[1:]
	}
}

// drawProvisional draws the revisions that are missing now, and delivers their events.
func (b *Backend) drawProvisional() {
	p := &b.provisional
	b.mu.Lock()
	all := p.undrawn
	b.mu.Unlock()
	undrawn := slices.DeleteFunc(slices.Clone(all), func(u undrawnToken) bool { return !u.key.draws })
	revisions := b.drawInOrder(undrawn)
	awaited := make(predecessors)
	for _, u := range all {
		if u.after != nil { // a later list has all that is left of an earlier one
			awaited[u.key.name] = u.after
		}
	}
	//fault:etcd-grant-before-deletion skip
	awaited.await()
	if b.ctx.Err() != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, u := range all {
		delete(p.revisions, u.token)
	}
	for i, u := range undrawn {
		if revisions[i] == 0 || u.key.ended > 0 { // the hold has ended, and must stay below its successors
			revisions[i] = api.Token(u.key.created)
		}
		p.revisions[u.token] = revisions[i]
		if b.names[u.key.name] != nil {
			b.machine.State.RaiseTokenFloor(u.key.name, revisions[i])
		}
	}
	late := p.late
	p.undrawn, p.late = p.undrawn[len(all):], nil
	for i := range late {
		b.publish(&late[i])
	}
	close(p.drawn)
	p.drawn = nil
	if len(p.undrawn) > 0 {
		p.drawn = make(chan struct{})
		b.machine.Go(b.drawProvisional)
	}
}

// drawInOrder returns increasing revisions for holds, and 0 for each whose key is gone.
func (b *Backend) drawInOrder(undrawn []undrawnToken) []api.Token {
	revisions := b.drawEach(undrawn, make([]api.Token, len(undrawn)))
	if slices.IsSorted(revisions) {
		return revisions
	}
	drawn := slices.DeleteFunc(slices.Sorted(slices.Values(revisions)), func(t api.Token) bool { return t == 0 })
	for i := range revisions {
		if revisions[i] != 0 {
			revisions[i], drawn = drawn[0], drawn[1:]
		}
	}
	// A hold may take another's revision only if its key outlasts them all. A second draw proves
	// that.
	for i, proof := range b.drawEach(undrawn, revisions) {
		if proof == 0 {
			revisions[i] = 0
		}
	}
	return revisions
}

// drawEach calls drawFor concurrently.
func (b *Backend) drawEach(undrawn []undrawnToken, shown []api.Token) []api.Token {
	revisions := make([]api.Token, len(undrawn))
	var all sync.WaitGroup
	for i, u := range undrawn {
		all.Go(func() { revisions[i] = b.drawFor(u.key, shown[i]) })
	}
	all.Wait()
	return revisions
}

// publish delivers an event once etcd agrees with it. b.mu is held.
func (b *Backend) publish(o *api.Outcome) {
	switch p := &b.provisional; {
	case b.withdrawn.HoldBack(o):
	case o.Kind == api.OutcomeEnded, o.Kind == api.OutcomeLoss:
		// The locks might already have other holders. A loss that overtakes its grant also keeps
		// the client from using that grant.
		if !p.replace(&o.Result.Token) {
			o.Result.Token = 0
		}
		b.readers.Deliver(o)
	case len(p.late) == 0 && p.replaceIn(&o.Result):
		b.readers.Deliver(o)
	default:
		p.late = append(p.late, *o)
	}
}

func (p *provisionalTokens) isUndrawn(token api.Token) bool {
	revision, tracked := p.revisions[token]
	return tracked && revision == 0
}

// replace replaces a provisional token with its revision. It returns false if that is undrawn.
func (p *provisionalTokens) replace(token *api.Token) bool {
	if p.isUndrawn(*token) {
		return false
	}
	if revision, tracked := p.revisions[*token]; tracked || *token >= fsm.TokenProvisional {
		*token = revision
	}
	return true
}

// replaceIn is like replace, for all tokens of a result.
func (p *provisionalTokens) replaceIn(r *api.Result) bool {
	rest := r.Rest.All()
	if p.isUndrawn(r.Token) || slices.ContainsFunc(rest, p.isUndrawn) {
		return false // with nothing replaced, since a second replacement could yield another hold's
	}
	p.replace(&r.Token)
	var encoded []byte
	for _, token := range rest {
		p.replace(&token)
		encoded = token.AppendTo(encoded)
	}
	r.Rest = api.Tokens(encoded)
	return true
}

// complete is like replaceIn for a response. That also waits for the other holds that its entry has
// started, so that their tokens are lower than any that its client can get next.
func (p *provisionalTokens) complete(r *api.Result) bool {
	started := func(u undrawnToken) bool { return u.key.granted == r.Index }
	return !slices.ContainsFunc(p.undrawn, started) && p.replaceIn(r)
}

// awaitRevisions calls replace with b.mu held, until it returns true.
func (b *Backend) awaitRevisions(ctx context.Context, replace func() bool) error {
	for {
		b.mu.Lock()
		done, drawn := replace(), b.provisional.drawn
		b.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-drawn:
		case <-ctx.Done():
			return ctx.Err()
		case <-b.ctx.Done():
			return backend.ErrClosed
		}
	}
}

// replaceInView is like replace, for all tokens of a view.
func (p *provisionalTokens) replaceInView(v *backend.View) bool {
	for _, l := range v.Locks {
		for i := range l.Holders {
			if !p.replace(&l.Holders[i].Token) {
				return false
			}
		}
	}
	return true
}
