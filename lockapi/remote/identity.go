package remote

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// An identity is the credentials that the client presents on a connection. The node uses them for
// as long as the connection lasts.
type identity struct {
	authToken   bearer           // "" if there is none
	certificate *tls.Certificate // nil if there is none
}

// identity returns the credentials to present on a new connection.
func (o *Options) identity() (identity, error) {
	authToken, err := o.readAuthToken()
	if err != nil || o.Credentials == nil {
		return identity{authToken: authToken}, err
	}
	return identity{authToken, o.Credentials.Certificate()}, nil
}

// checkRotation marks l as outdated if a refusal on it is due to a rotated auth token or
// certificate: the client has new credentials, and the node no longer accepts the ones presented on
// l. The connector then creates a new link, on which the request is retried.
//
// The check only runs after a refusal, because a client that switched auth tokens immediately could
// get ahead of the nodes' policies. It reads a file and calls the node, so mu must not be held.
func (b *Backend) checkRotation(l *link) {
	if l.outdated.Load() || l.kept.Load() || !b.isReplaced(l.identity) {
		return
	}
	err := l.probeIdentity()
	if errors.Is(err, backend.ErrForbidden) || errors.Is(err, backend.ErrUnavailable) { // a stopping node cannot tell
		l.outdated.Store(true)
		l.signalChange()
	}
}

// isReplaced reports whether the client's credentials have changed.
func (b *Backend) isReplaced(shown identity) bool {
	now, err := b.options.identity()
	return err == nil && now != shown
}

// probeIdentity asks whether the node still recognizes the credentials presented on l. It calls
// Status, which any right permits regardless of lock names. A working link is more trustworthy than
// the auth token file, which might be wrong.
func (l *link) probeIdentity() error {
	ctx, cancel := context.WithTimeout(l.ctx, helloTimeout)
	defer cancel()
	_, err := l.node.Status(ctx, &lockdv1.StatusRequest{})
	return wire.ErrorOf(err)
}

// keep is called when no replacement for l could be established. If l is outdated, the commands
// refused on it have been waiting for one. They are resent on l, and from now on refusals are
// final, because the new credentials might not work for a long time.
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

// checkIdentity checks whether l is outdated if any of the outcomes suggests it.
func (b *Backend) checkIdentity(l *link, outcomes []wire.Outcome) {
	for i := range outcomes {
		if outcomes[i].Refusal == lockdv1.Refusal_REFUSAL_FORBIDDEN {
			b.checkRotation(l)
			return
		}
	}
}
