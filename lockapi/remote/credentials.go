package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/grpctls"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A bearer sends an auth token with each call.
type bearer string

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (t bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(t)}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. checkClear enforces it
// instead, because loopback is exempt.
func (bearer) RequireTransportSecurity() bool { return false }

var _ credentials.PerRPCCredentials = bearer("")

// readAuthToken returns the auth token in AuthTokenFile, or "" if there is no file. It is read for
// each connection, so that it can be rotated.
func (o *Options) readAuthToken() (bearer, error) {
	authToken, err := dial.ReadAuthToken(o.AuthTokenFile)
	return bearer(authToken), err
}

// checkClear fails if the auth token would be sent unencrypted to another host.
func (o *Options) checkClear(to net.IP) error {
	if o.AuthTokenFile == "" || o.encrypted() || to == nil || to.IsLoopback() {
		return nil
	}
	return dial.ErrClear
}

// dialsMembers reports whether the backend may dial an address that a node has named. Without TLS,
// nothing shows who listens there before it has the auth token.
func (o *Options) dialsMembers() bool {
	//fault:auth-token-goes-to-members o.AuthTokenFile == "" -> true
	return !o.EndpointsOnly && (o.AuthTokenFile == "" || o.encrypted())
}

// encrypted reports whether connections use TLS.
func (o *Options) encrypted() bool { return o.TLS.Given() || o.Credentials != nil }

// checkAuthToken fails if the auth token cannot be read or could not be sent to an endpoint. Host
// names are checked later, once they are resolved.
func (o *Options) checkAuthToken(endpoints []string) error {
	_, err := o.readAuthToken()
	for _, e := range endpoints {
		host, _, _ := net.SplitHostPort(e)
		if why := o.checkClear(net.ParseIP(host)); why != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", e, why))
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrInvalid, err)
	}
	return nil
}

// security returns the transport credentials for endpoint. Except in a fleet, the node's
// certificate must name the endpoint's host, even if that host has several addresses.
func (b *Backend) security(endpoint string, failed *atomic.Pointer[error]) credentials.TransportCredentials {
	if b.options.Credentials == nil {
		return insecure.NewCredentials()
	}
	host, _, _ := net.SplitHostPort(endpoint)
	return grpctls.New(b.options.Credentials, grpctls.Options{Host: host, MinVersion: tls.VersionTLS13, Failed: failed})
}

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

// watchCertificate warns about the client's certificate until the backend is closed. The first
// check precedes its return, so that even the shortest program gets the warning.
func (b *Backend) watchCertificate() {
	b.work.Go(expiry.Watch(b.ctx, b.options.Credentials.Expiring, func(problem string) {
		if problem != "" {
			problem = "lockd: " + problem + ": " + expiry.Remedy
		}
		b.outages.SetWarning(problem)
	}))
	b.work.Go(b.presentRenewals)
}

// presentRenewals shows each new certificate to the link's node, on a brief second connection. The
// link can last for years, and the node would keep reporting the certificate that opened it.
func (b *Backend) presentRenewals() {
	var presented *tls.Certificate
	for wait.For(b.ctx, nil, expiry.Interval) {
		l, current := b.responsiveLink(), b.options.Credentials.Certificate()
		if l == nil || current == presented || current == l.identity.certificate {
			continue
		}
		ctx, cancel := context.WithTimeout(b.ctx, expiry.Interval)
		if _, err := b.statusAt(ctx, l.endpoint, l.address); err == nil {
			presented = current
		}
		cancel()
	}
}
