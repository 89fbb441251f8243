package web

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/overview"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// protocolName identifies this protocol in the audit log.
const protocolName = "HTTP"

// A route maps a method and a path to a handler.
type route struct {
	action string // METHOD PATH, as in access.Needs; the segment in braces is the subject
	help   string // shown by GET /
	// limit is the request timeout. It is 0 for probes, which accept any host name and are served
	// regardless of load.
	limit time.Duration
	// serve writes a response or returns an error. subject is already unescaped.
	serve func(s *Server, w http.ResponseWriter, r *http.Request, subject string) error
}

const (
	// acquireLock can block until another request releases the lock.
	acquireLock  = "POST /v1/locks/{name}/acquire"
	releaseLock  = "POST /v1/locks/{name}/release"
	showLock     = "GET /v1/locks/{name}"
	showFindings = "GET /v1/findings"
	okToStop     = "GET /v1/members/{id}/ok-to-stop"
	// listLocks checks its own rights, because the names are in the query.
	listLocks = "GET /v1/locks"
	// showOverview and followEvents can stream indefinitely.
	showOverview = "GET /v1/overview"
	followEvents = "GET /v1/events"
	// openStream takes over the connection.
	openStream        = "GET " + sessionStreamPath
	sessionStreamPath = "/v1/stream"
	// recoverFleet is the only operator action that a node without a log executes.
	recoverFleet = "POST /v1/fleet/recover"
	// restoreBackup is the only route whose body is not a small JSON object.
	restoreBackup = "POST /v1/restore"
)

// needsOwnHost reports whether the route needs protection from DNS rebinding. The stream admits no
// page at all, and WebSocket libraries send some of a browser's headers.
func (to *route) needsOwnHost() bool { return to.limit > 0 && to.action != openStream }

// routes returns all routes, in the order in which GET / lists them.
func routes() []route {
	return []route{
		{"GET /", "", readTimeout, (*Server).root},
		{"GET /ui", "the dashboard, for a browser", readTimeout, (*Server).page},
		{"GET /ui/{file}", "its files", readTimeout, (*Server).page},
		{"GET /healthz", "200 while this process serves", 0, (*Server).healthz},
		{"GET /readyz", "200 once this node can take commands, or in a fleet a vote", 0, (*Server).readyz},
		{"GET /metrics", "counters, for Prometheus", readTimeout, (*Server).showMetrics},
		{"GET /v1/status", "the cluster, as JSON", readTimeout, (*Server).status},
		{listLocks, "locks, a page at a time: ?prefix= &after= &limit= &stale=", readTimeout, (*Server).locks},
		{showOverview, "a summary, once or as text/event-stream, for the dashboard: ?lock=", readTimeout,
			(*Server).showOverview},
		{showFindings, "problems and their remedies, most severe first", readTimeout, (*Server).showFindings},
		{okToStop, "whether the cluster would keep granting without a member", readTimeout, (*Server).okToStop},
		{followEvents, "what happens to locks, as text/event-stream: ?prefix= &after=", readTimeout, nil},
		{showLock, "one lock: ?brief= &stale=; write / in a name as %2F", readTimeout, (*Server).lock},
		{"GET /v1/jobs", "scheduled jobs, those that need attention first: ?prefix= &offset= &limit= &stale=", readTimeout,
			(*Server).jobs},
		{"GET /v1/jobs/{name}", "one job, with its runs and their output", readTimeout, (*Server).job},
		{acquireLock, `{"mode","permits","limit","wait_ms","max_hold_ms","min_hold_ms","max_waiters",` +
			`"converts","session","within","notify"}`, waitMax + changeTimeout, (*Server).acquire},
		{releaseLock, `{"grant","session","failed"}`, changeTimeout, (*Server).release},
		{detachLock, `{"grant","max_hold_ms","session","ticket"}`, changeTimeout, (*Server).detach},
		{resumeTicket, `{"ticket","max_hold_ms","session"}`, changeTimeout, (*Server).resume},
		{discardTicket, `{"ticket"}`, changeTimeout, (*Server).discard},
		{"POST /v1/locks/{name}/extend", `{"grant","max_hold_ms","session"}`, changeTimeout, (*Server).extend},
		{"POST /v1/locks/{name}/store", `{"grant","value","session","ephemeral"}`, changeTimeout, (*Server).store},
		{"GET /v1/sessions",
			"for operators: sessions and quota usage: ?identity= &label= &after= &after_identity= &limit=",
			readTimeout, (*Server).clients},
		{"POST /v1/sessions/{id}/end", "for operators", changeTimeout, (*Server).endSession},
		{"POST /v1/identities/{identity}/end", "for operators: ends its sessions, locks and keys", endTimeout,
			(*Server).endIdentity},
		{"POST /v1/sessions", `{"ttl_ms","label"}`, changeTimeout, (*Server).openSession},
		{"POST /v1/sessions/{id}/renew", `{"seen","stamp","wait_ms"}`, waitMax + changeTimeout, (*Server).renewSession},
		{"DELETE /v1/sessions/{id}", "", changeTimeout, (*Server).closeSession},
		{openStream, "a session's requests and events, for client libraries: a WebSocket", readTimeout, nil},
		{overview.Revoke, `for operators: {"session","token"}`, changeTimeout, (*Server).revoke},
		{"POST /v1/locks/{name}/ask", "asks the holders to release the lock", changeTimeout, (*Server).ask},
		{"POST /v1/locks/{name}/hold",
			`a manual hold: {"hold_key","who","user","why","max_hold_ms","wait_ms"}`,
			actionTimeoutMax + changeTimeout, (*Server).hold},
		{"POST /v1/locks/{name}/free", `ends a manual hold: {"hold_key","force"}`, changeTimeout, (*Server).free},
		{overview.ChangeMembers, `for operators: {"action","id","address","old","non_voter","dry_run"}`, copyTimeout,
			(*Server).changeMembers},
		{"POST /v1/upgrade/finalize", `for operators: {"dry_run"}`, finalizeTimeout, (*Server).finalize},
		{"POST /v1/backup", "for operators: returns a backup", copyTimeout, (*Server).saveBackup},
		{restoreBackup, "for operators: the body is a backup: ?clients_stopped= &ephemeral= &force= &longest_ttl_ms= " +
			"&min_token= &no_backup=", copyTimeout, (*Server).restore},
		{recoverFleet, `for operators: {"dead","lost","min_token","clients_stopped","longest_ttl_ms","dry_run"}`,
			copyTimeout, (*Server).recoverFleet},
		{"LOCK /v1/terraform/{name}", "state locking for the http backend of Terraform and OpenTofu", changeTimeout,
			(*Server).lockState},
		{"UNLOCK /v1/terraform/{name}", "without a lock ID, it needs ?force=true", changeTimeout, (*Server).unlockState},
	}
}

// match reports whether path matches the route, and returns its subject, still escaped.
func (to *route) match(path string) (subject string, ok bool) {
	_, pattern, _ := strings.Cut(to.action, " ")
	before, rest, variable := strings.Cut(pattern, "{")
	if !variable {
		return "", path == pattern
	}
	_, after, _ := strings.Cut(rest, "}")
	subject, ok = strings.CutPrefix(path, before)
	if ok {
		subject, ok = strings.CutSuffix(subject, after)
	}
	return subject, ok && !strings.Contains(subject, "/")
}

// withCaller attaches the client's identity to a connection's context.
func (s *Server) withCaller(ctx context.Context, conn net.Conn) context.Context {
	return s.service.Authorizer.Caller(protocolName, conn.RemoteAddr(), conn).Context(ctx)
}

// handle serves a request as the connection's client, or as the identity that its auth token names.
func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	defer s.service.Panics.Contain(protocolName, func() { panic(http.ErrAbortHandler) }) // closes the connection
	// Prevent browsers from sniffing, caching or sharing responses.
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", "default-src 'none'")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	authToken := access.BearerToken(r.Header.Get("Authorization"))
	if _, password, basic := r.BasicAuth(); basic {
		authToken = password
	}
	who := access.From(r.Context()).With(authToken)
	r = r.WithContext(who.Context(r.Context()))
	if err := s.dispatch(w, r); err != nil {
		s.fail(w, r, err)
	}
}

// dispatch routes a request. It avoids http.ServeMux, which cleans paths and would therefore alter
// lock names such as ".." or "/".
func (s *Server) dispatch(w http.ResponseWriter, r *http.Request) (failure error) {
	path, subject := r.URL.EscapedPath(), ""
	at := -1
	for i := range s.routes { // prefer a route for this method
		if of, ok := s.routes[i].match(path); ok && (at < 0 || strings.HasPrefix(s.routes[i].action, r.Method+" ")) {
			at, subject = i, of
		}
	}
	switch sub := s.subHandler(r.URL.Path); {
	case (at < 0 || s.routes[at].needsOwnHost()) && !s.isOwnHost(r.Host) && mightBeBrowser(r):
		w.Header().Set("Connection", "close")
		return errHost
	case sub != nil:
		return s.serveSubHandler(w, r, sub)
	case at < 0:
		return noRoute(r.Method, path)
	}
	to := &s.routes[at]
	if err := s.check(w, r, to.action); err != nil {
		w.Header().Set("Connection", "close") // the body is not read
		return err
	}
	subject, err := url.PathUnescape(subject)
	if err != nil {
		return invalid(err.Error())
	}
	subject = withoutDotMark(subject)
	// A backup is as large as the state, and is read only after its sender's rights are checked.
	end, err := s.begin(w, r, s.service.Authorizer.Rank(to.action), to.action != restoreBackup)
	if err != nil {
		return err
	}
	defer end()
	var names []string
	if strings.Contains(to.action, "{") {
		names = append(names, subject)
	}
	if to.action != listLocks && to.action != followEvents && to.action != overview.ChangeMembers {
		done, err := access.From(r.Context()).Begin(to.action, names...)
		if err != nil {
			return err
		}
		if done != nil {
			ctx, effect := access.WithEffect(r.Context())
			r = r.WithContext(ctx)
			defer func() { done(*effect, failure) }()
		}
	}
	if served, err := s.relay(w, r, to.action); served {
		return err
	}
	switch {
	case to.action == showOverview && wantsEvents(r):
		return s.streamOverview(w, r)
	case to.action == followEvents:
		return s.followEvents(w, r)
	case to.action == openStream:
		return s.openStream(w, r)
	default:
		return s.serve(w, r, to, subject)
	}
}

// withoutDotMark decodes the names "." and "..". A browser removes such a segment from every path,
// even if it is escaped, so the dashboard puts %FF before it. No valid name contains that byte.
func withoutDotMark(subject string) string {
	if subject == "\xff." || subject == "\xff.." {
		return subject[1:]
	}
	return subject
}

// serve handles a request that is not a stream.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, to *route, subject string) error {
	who, rank := access.From(r.Context()), s.service.Authorizer.Rank(to.action)
	limit := to.limit
	if s.service.Authorizer.IsAct(to.action) {
		var err error
		if limit, err = actionTimeout(r, limit); err != nil {
			return err
		}
	}
	if limit > 0 {
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			free, err := s.service.Take(who, usage.UnreadBytes, pageMemory, rank)
			if err != nil {
				return err
			}
			defer free()
		}
		ctx, cancel := context.WithTimeout(r.Context(), limit)
		defer cancel()
		r = r.WithContext(ctx)
		// The server's default deadline is too short for some routes.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(limit + writeTimeout))
	}
	if to.action != restoreBackup {
		r.Body = http.MaxBytesReader(w, r.Body, bodySizeMax)
	}
	if rank == usage.Urgent && to.action != acquireLock {
		body, err := readBody(r)
		if err != nil {
			return err
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		leave := s.run(&w, &r)
		defer leave()
	}
	return to.serve(s, w, r, subject)
}

// run waits for a short request's turn among its client's requests. The next request starts when
// leave is called, or as soon as this one writes to w, because the client may read slowly. run also
// records the arrival time in r's context.
func (s *Server) run(w *http.ResponseWriter, r **http.Request) (leave func()) {
	ctx, replied := s.service.Arrived((*r).Context())
	*r = (*r).WithContext(ctx)
	s.service.Run(ctx, access.From(ctx))
	leave = sync.OnceFunc(func() { replied(); service.Yield(ctx) })
	*w = &yieldingWriter{*w, leave}
	return leave
}

// A yieldingWriter calls leave before it writes.
type yieldingWriter struct {
	http.ResponseWriter
	leave func()
}

func (w *yieldingWriter) Write(b []byte) (int, error) {
	w.leave()
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w *yieldingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// noRoute returns the error for an unknown path. If a name contains an unescaped /, the error shows
// the correct path.
func noRoute(method, path string) error {
	if name, isJob := strings.CutPrefix(path, "/v1/jobs/"); isJob && method == http.MethodGet {
		return newHTTPError(http.StatusNotFound,
			"a / in a job name must be written as %2F: /v1/jobs/"+strings.ReplaceAll(name, "/", "%2F"))
	}
	if strings.HasPrefix(path, "/v3/") {
		return newHTTPError(http.StatusNotFound, host.NoEtcd)
	}
	name, isLock := strings.CutPrefix(path, "/v1/locks/")
	verb := ""
	if method == http.MethodPost { // otherwise a mistyped action would be taken for part of the name
		end := max(strings.LastIndexByte(name, '/'), 0)
		name, verb = name[:end], name[end:]
		verbs := []string{"/acquire", "/release", "/detach", "/extend", "/store", "/ask", "/revoke", "/hold", "/free"}
		isLock = isLock && name != "" && slices.Contains(verbs, verb)
	}
	if !isLock {
		return newHTTPError(http.StatusNotFound, orNewer("unknown path; GET / lists all paths"))
	}
	return newHTTPError(http.StatusNotFound, fmt.Sprintf("a / in a lock name must be written as %%2F: /v1/locks/%s%s",
		strings.ReplaceAll(name, "/", "%2F"), verb))
}

// headerCluster has a cluster's ID: in a request the client's, and in the response to an upgrade
// the node's.
const headerCluster = "Lockd-Cluster"

// headerFleet has the service.FleetLabel in the response to an upgrade, if the node is in a fleet.
const headerFleet = "Lockd-Fleet"

// checkCluster rejects a request that names another cluster.
func (s *Server) checkCluster(r *http.Request) error {
	if ids := r.Header[headerCluster]; len(ids) > 0 {
		return s.service.CheckCluster(r.Context(), ids[0])
	}
	return nil
}

// begin admits a request, and counts it and its body against the client's quota until the returned
// function is called.
func (s *Server) begin(w http.ResponseWriter, r *http.Request, by usage.Rank, meterBody bool) (func(), error) {
	who := access.From(r.Context())
	if err := s.checkCluster(r); err != nil {
		return nil, err
	}
	end, err := s.service.Begin(who, by)
	if err != nil {
		w.Header().Set("Connection", "close") // the connection itself may exceed the quota
		return nil, err
	}
	if !meterBody || r.ContentLength >= 0 && r.ContentLength <= usage.SmallRequest {
		return end, nil
	}
	meter := s.service.Meter(who, by)
	r.Body = &meteredBody{ReadCloser: r.Body, meter: meter}
	return func() {
		meter.Free()
		end()
	}, nil
}

// A meteredBody charges a body as it arrives, because a chunked one has no length.
type meteredBody struct {
	io.ReadCloser
	meter *usage.Meter
	size  int
}

// Read implements io.Reader. Beyond the quota, the error is a *usage.Excess.
func (b *meteredBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.size += n
	if b.size > usage.SmallRequest {
		if excess := b.meter.Reach(b.size); excess != nil {
			return 0, excess
		}
	}
	return n, err
}
