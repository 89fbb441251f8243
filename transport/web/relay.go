package web

import (
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// A node without a log knows no locks, so it relays reads to a member. Otherwise its dashboard
// would show an idle cluster.

// headerRelayed marks a relayed request. It is never relayed again, and its page offers no actions.
const headerRelayed = "Lockd-Relayed"

// relayedActions returns the routes that read the replicated state.
func relayedActions() []string {
	return []string{
		listLocks, showLock, showOverview, followEvents, showFindings, okToStop, "GET /v1/jobs",
		"GET /v1/jobs/{name}", "GET /v1/sessions",
	}
}

func isRelayed(r *http.Request) bool { return r.Header.Get(headerRelayed) != "" }

// noLogError sends a client to a member. It is no redirect, which curl -f takes for success.
func noLogError(member string) error {
	return newHTTPError(http.StatusServiceUnavailable, "this node has no log: use a member, such as "+member)
}

// relay serves a read from a member if this node has no log, and rejects a write, which would wait
// in vain. If served is false, the node itself must serve the request.
func (s *Server) relay(w http.ResponseWriter, r *http.Request, action string) (served bool, err error) {
	writes := !strings.HasPrefix(action, http.MethodGet) && action != recoverFleet
	if s.toMembers == nil || !writes && !slices.Contains(relayedActions(), action) {
		return false, nil
	}
	members := s.toMembers.Members(r.Context())
	if len(members) == 0 {
		return false, nil
	}
	if action == overview.ChangeMembers { // dispatch has checked the other actions
		if err := access.From(r.Context()).Check(action); err != nil {
			return true, err
		}
	}
	// A member sees this node's rights. Without a policy, it shows this node every name, and so it
	// would any client that passes the checks here.
	if writes || isRelayed(r) || s.service.Authorizer.HasPolicy() {
		return true, noLogError(members[0])
	}
	if err := s.checkRelayed(r, action); err != nil {
		return true, err
	}
	defer s.relays.Add(-1)
	if s.relays.Add(1) > relaysMax {
		return true, newHTTPError(http.StatusServiceUnavailable,
			"this node has no log, and is relaying too many requests: retry, or use a member, such as "+members[0])
	}
	for _, address := range members {
		if s.relayTo(w, r, address) {
			return true, nil
		}
	}
	if action == showOverview || action == showFindings {
		return false, nil // these show that the members are down
	}
	return true, newHTTPError(http.StatusServiceUnavailable, "this node has no log, and no member can serve the request")
}

// checkRelayed performs the checks that dispatch leaves to a route's handler.
func (s *Server) checkRelayed(r *http.Request, action string) error {
	if (action == showOverview || action == followEvents) && (!s.sameOrigin(r) || !sameSite(r)) {
		return errOrigin
	}
	return access.From(r.Context()).Check(action)
}

// relayTo copies a member's response, which can be a stream. It returns false, and has written
// nothing, if the member does not respond or is unavailable.
func (s *Server) relayTo(w http.ResponseWriter, r *http.Request, address string) bool {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.stopping, cancel)()
	response, err := s.getFrom(ctx, r, address)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusServiceUnavailable {
		return false
	}
	response.Header.Del("Connection")
	maps.Copy(w.Header(), response.Header)
	to := newStream(w, nil)
	defer to.extend()
	to.WriteHeader(response.StatusCode)
	if _, err := io.Copy(flushingWriter{to}, response.Body); err != nil && ctx.Err() == nil {
		s.logger.Debug("a relayed response ended early", "member", address, "error", err)
	}
	return true
}

// getFrom repeats a client's request at a member, without the client's credentials.
func (s *Server) getFrom(ctx context.Context, r *http.Request, address string) (*http.Response, error) {
	transport := &http.Transport{
		DialContext: s.dialMember, TLSHandshakeTimeout: relayDialTimeout,
		ResponseHeaderTimeout: readTimeout, DisableKeepAlives: true, DisableCompression: true,
	}
	scheme := "http://"
	if own := s.toMembers.Credentials; own != nil {
		host, _, _ := net.SplitHostPort(address) // the roster's addresses are valid
		scheme, transport.TLSClientConfig = "https://", own.Call(host)
		transport.TLSClientConfig.NextProtos = []string{pki.ProtocolHTTP}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+address+r.URL.RequestURI(), nil)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"Accept", "Last-Event-Id"} {
		request.Header[name] = r.Header[name]
	}
	request.Header.Set(headerRelayed, "1")
	return transport.RoundTrip(request)
}

func (s *Server) dialMember(ctx context.Context, _, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, relayDialTimeout)
	defer cancel()
	return s.toMembers.Dial(ctx, address)
}

// A flushingWriter sends each write immediately.
type flushingWriter struct{ to *deadlineWriter }

func (w flushingWriter) Write(b []byte) (int, error) {
	n, err := w.to.Write(b)
	if err != nil {
		return n, err
	}
	return n, w.to.conn.Flush()
}
