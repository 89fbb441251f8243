package web

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"net/netip"

	"github.com/lockd-io/lockd/transport/serving/access"
)

// mountedKey marks the context of a request that arrived at the program's own HTTP server.
type mountedKey struct{}

// ReadOnly returns a handler for the paths that change nothing, to mount on another HTTP server.
// A policy decides what its clients may read. Without one they get only the probes, unless public
// is set.
func (s *Server) ReadOnly(public bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.stopping.Err() != nil {
			s.fail(w, r, newHTTPError(http.StatusServiceUnavailable, "the node has stopped"))
			return
		}
		if !isRead(r.Method, r.URL.Path) {
			s.fail(w, r, &httpError{http.StatusForbidden, "forbidden", "this address is read-only: use the node's own port"})
			return
		}
		from, _ := netip.ParseAddrPort(r.RemoteAddr) // clients without an IP address share a quota
		who := s.service.Authorizer.Caller(protocolName, net.TCPAddrFromAddrPort(from), mountedConn{!public})
		//fault:mounted-handler-is-public false
		if !public && !who.HasPolicy() && !isProbe(r.URL.Path) {
			s.fail(w, r, errNotPublic)
			return
		}
		ctx := context.WithValue(who.Context(r.Context()), mountedKey{}, true)
		s.handle(w, r.WithContext(ctx))
	})
}

var errNotPublic = &httpError{http.StatusForbidden, "forbidden", "this address serves only readyz and healthz: " +
	"use the node's own port, or set PublicHandler to show its locks, values and jobs to every client of this address"}

func isProbe(path string) bool { return path == "/readyz" || path == "/healthz" }

// isRead reports whether ReadOnly serves a method and a path.
func isRead(method, path string) bool {
	return (method == http.MethodGet || method == http.MethodHead) && path != sessionStreamPath
}

// isMounted reports whether a request came through ReadOnly.
func isMounted(ctx context.Context) bool { return ctx.Value(mountedKey{}) != nil }

// A mountedConn gives a client the rights of a TLS client without a certificate, or of a plaintext
// one. Its real connection must not decide: plaintext would bypass the node's TLS, and a
// certificate might be from another CA.
type mountedConn struct{ secure bool }

func (c mountedConn) Secure() bool { return c.secure }

func (mountedConn) PeerCertificate() *x509.Certificate { return nil }

// isEncrypted reports whether a request arrived over TLS.
func isEncrypted(r *http.Request) bool {
	if isMounted(r.Context()) {
		return r.TLS != nil
	}
	return access.From(r.Context()).Secure()
}

// isPublic reports whether a request came through a ReadOnly handler that asks for no credentials.
func isPublic(r *http.Request) bool {
	who := access.From(r.Context())
	return isMounted(r.Context()) && !who.HasPolicy() && who.Known()
}
