package remote

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/wire"
	"github.com/lockd-io/lockd/transport/wire/lockdv1"
)

// An identity is what the client shows of itself on a connection. A node knows it by that until the connection ends.
type identity struct {
	token       bearer           // "" if there is none
	certificate *tls.Certificate // nil if there is none
}

// identity returns what the client shows on a new connection.
func (o *Options) identity() (identity, error) {
	token, err := o.readToken()
	if err != nil || o.credentials == nil {
		return identity{token: token}, err
	}
	return identity{token, o.credentials.Certificate()}, nil
}

// isOutdated tells whether a refusal on l is due to a token or certificate that was replaced: the client would show another one now,
// and the node no longer knows the one shown on l. It is then asked again on another link, which maintain makes.
//
// This is only looked at after a refusal. A client that used a new token at once might be earlier than the policies of the nodes.
// mu is not held, since the file is read, and the node is asked.
func (b *Backend) isOutdated(l *link) bool {
	if l.outdated.Load() {
		return true
	}
	if l.kept.Load() || !b.isReplaced(l.identity) || l.isKnown() {
		return false
	}
	l.outdated.Store(true)
	l.signalChange()
	return true
}

// isReplaced tells whether the client would show something else now.
func (b *Backend) isReplaced(shown identity) bool {
	now, err := b.options.identity()
	return err == nil && now != shown
}

// isKnown asks whether the node still knows the client by what it has shown on l. Whoever has any right may see the status, so
// it is not refused because of a name. A link on which the client is known is worth more than a file: that may have the wrong token.
func (l *link) isKnown() bool {
	ctx, cancel := context.WithTimeout(l.ctx, helloTimeout)
	defer cancel()
	_, err := l.node.Status(ctx, &lockdv1.StatusRequest{})
	err = wire.ErrorOf(err)
	return !errors.Is(err, backend.ErrForbidden) && !errors.Is(err, backend.ErrUnavailable) // a node that stops does not know
}

// keep is called when no node could be connected to in place of l. If l is outdated, what was refused there has waited for that. It
// is sent again on l, and a refusal is the answer from now on: nobody knows when the new certificate, say, will be of use.
func (b *Backend) keep(l *link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !l.outdated.Load() {
		return
	}
	l.kept.Store(true)
	l.outdated.Store(false)
	for a := range b.pending.All() {
		b.send(a)
	}
}

// checkIdentity looks whether l is outdated, if one of the outcomes may be due to that.
func (b *Backend) checkIdentity(l *link, outcomes []wire.Outcome) {
	for i := range outcomes {
		if outcomes[i].Refusal == lockdv1.Refusal_REFUSAL_FORBIDDEN {
			b.isOutdated(l)
			return
		}
	}
}
