package web

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/usage"
	"github.com/lockd-io/lockd/transport/web/overview"
)

// protocolName is that of this package in the audit log.
const protocolName = "HTTP"

// A route is a path and what serves it.
type route struct {
	action string // METHOD PATH, as in access.Needs; a part in braces is any segment, the subject
	help   string // for the list of all paths
	// limit is how long a request may take. 0 is for probes, which may use any host name, and are
	// answered however many requests there are.
	limit time.Duration
	// serve answers, or returns an error. subject is decoded.
	serve func(s *Server, w http.ResponseWriter, r *http.Request, subject string) error
}

const (
	// acquireLock may wait for a release, which is another request.
	acquireLock = "POST /v1/locks/{name}/acquire"
	releaseLock = "POST /v1/locks/{name}/release"
	// listLocks needs the right to names that are in the query, which locks checks.
	listLocks = "GET /v1/locks"
	// showOverview may last as long as somebody looks.
	showOverview = "GET /v1/overview"
	// followEvents, too.
	followEvents = "GET /v1/events"
)

// routes are all paths, in the order in which GET / lists them.
func routes() []route {
	return []route{
		{"GET /", "", readTimeout, (*Server).root},
		{"GET /ui", "the dashboard, for a browser", readTimeout, (*Server).page},
		{"GET /ui/{file}", "its files", readTimeout, (*Server).page},
		{"GET /healthz", "200 while this process serves", 0, (*Server).healthz},
		{"GET /readyz", "200 once this node can take commands", 0, (*Server).readyz},
		{"GET /metrics", "counters, for Prometheus", readTimeout, (*Server).showMetrics},
		{"GET /v1/status", "the cluster, as JSON", readTimeout, (*Server).status},
		{listLocks, "locks, a page at a time: ?prefix= &after= &limit= &stale=", readTimeout, (*Server).locks},
		{showOverview, "a summary, once or as text/event-stream, for the dashboard: ?lock=", readTimeout, (*Server).showOverview},
		{"GET /v1/findings", "problems and their remedies, most severe first", readTimeout, (*Server).showFindings},
		{"GET /v1/advice", "the evidence for findings about lock usage", readTimeout, (*Server).showAdvice},
		{followEvents, "what happens to locks, as text/event-stream: ?prefix= &after=", readTimeout, nil},
		{"GET /v1/locks/{name}", "one lock; write / in a name as %2F", readTimeout, (*Server).lock},
		{acquireLock, `{"mode","permits","limit","wait_ms","max_hold_ms","min_hold_ms","max_waiters","converts","session","within"}`, waitMax + changeTimeout, (*Server).acquire},
		{releaseLock, `{"grant","session"}`, changeTimeout, (*Server).release},
		{"POST /v1/locks/{name}/extend", `{"grant","max_hold_ms","session"}`, changeTimeout, (*Server).extend},
		{"POST /v1/locks/{name}/store", `{"grant","value","session"}`, changeTimeout, (*Server).store},
		{"GET /v1/sessions", "for operators: sessions, and what each identity has of its quotas: ?identity= &client= &after= &after_identity= &limit=", readTimeout, (*Server).clients},
		{"POST /v1/sessions/{id}/end", "for operators", changeTimeout, (*Server).endSession},
		{"POST /v1/identities/{identity}/end", "for operators: its sessions, and what it has without one", endTimeout, (*Server).endIdentity},
		{"POST /v1/sessions", `{"ttl_ms","label"}`, changeTimeout, (*Server).openSession},
		{"POST /v1/sessions/{id}/renew", `{"seen"}`, changeTimeout, (*Server).renewSession},
		{"DELETE /v1/sessions/{id}", "", changeTimeout, (*Server).closeSession},
		{overview.ForceRelease, `for operators: {"session","token"}`, changeTimeout, (*Server).forceRelease},
		{overview.Transfer, `for operators: {"node"}`, transferTimeout, (*Server).transfer},
		{"LOCK /v1/terraform/{name}", "the lock of a state, for the backend http of Terraform and OpenTofu", changeTimeout, (*Server).lockState},
		{"UNLOCK /v1/terraform/{name}", "", changeTimeout, (*Server).unlockState},
	}
}

// match returns the subject of a path, still encoded, if the path is that of the route.
func (to *route) match(path string) (subject string, ok bool) {
	_, pattern, _ := strings.Cut(to.action, " ")
	before, rest, variable := strings.Cut(pattern, "{")
	if !variable {
		return "", path == pattern
	}
	_, after, _ := strings.Cut(rest, "}")
	if subject, ok = strings.CutPrefix(path, before); ok {
		subject, ok = strings.CutSuffix(subject, after)
	}
	return subject, ok && !strings.Contains(subject, "/")
}

// withCaller returns the context of a connection, from which its requests know the client.
func (s *Server) withCaller(ctx context.Context, conn net.Conn) context.Context {
	return s.service.Guard.Caller(protocolName, conn.RemoteAddr(), conn).Context(ctx)
}

// handle answers a request of the client of the connection, or of who its token says.
func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	defer s.service.Panics.Contain(protocolName, func() { panic(http.ErrAbortHandler) }) // which closes the connection
	// They prevent browsers from interpreting, caching or sharing the answers.
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", "default-src 'none'")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	token := access.BearerToken(r.Header.Get("Authorization"))
	if _, password, basic := r.BasicAuth(); basic {
		token = password
	}
	who := access.From(r.Context()).With(token)
	r = r.WithContext(who.Context(r.Context()))
	if err := s.dispatch(w, r); err != nil {
		s.fail(w, r, err)
	}
}

// dispatch finds the route of a request and calls it. It does not use http.ServeMux, which cleans paths and so
// changes names like ".." or "/".
func (s *Server) dispatch(w http.ResponseWriter, r *http.Request) (failure error) {
	path, subject := r.URL.EscapedPath(), ""
	at := -1
	for i := range s.routes { // one for this method, if there is any
		if of, ok := s.routes[i].match(path); ok && (at < 0 || strings.HasPrefix(s.routes[i].action, r.Method+" ")) {
			at, subject = i, of
		}
	}
	switch {
	case (at < 0 || s.routes[at].limit > 0) && !s.isOwnHost(r.Host):
		w.Header().Set("Connection", "close")
		return refuse(http.StatusMisdirectedRequest, "this node does not accept that host name: use its IP address, or start it with that name in --advertise or its certificate")
	case s.guest != nil && s.guest.Has(r.URL.Path):
		return s.serveGuest(w, r)
	case at < 0:
		return noRoute(r.Method, path)
	}
	to := &s.routes[at]
	method, _, _ := strings.Cut(to.action, " ")
	if err := check(w, r, method); err != nil {
		w.Header().Set("Connection", "close") // the body is not read
		return err
	}
	subject, err := url.PathUnescape(subject)
	if err != nil {
		return invalid(err.Error())
	}
	who := access.From(r.Context())
	rank := s.service.Guard.Rank(to.action)
	end, err := s.begin(w, who, rank)
	if err != nil {
		return err
	}
	defer end()
	var names []string
	if strings.Contains(to.action, "{") {
		names = append(names, subject)
	}
	if to.action != listLocks && to.action != followEvents {
		done, err := who.Begin(to.action, names...)
		if err != nil {
			return err
		}
		if done != nil {
			ctx, effect := access.WithEffect(r.Context())
			r = r.WithContext(ctx)
			defer func() { done(*effect, failure) }()
		}
	}
	switch {
	case to.action == showOverview && wantsEvents(r):
		return s.streamOverview(w, r)
	case to.action == followEvents:
		return s.followEvents(w, r)
	default:
		return s.serve(w, r, to, subject)
	}
}

// begin counts a request of a client, until end is called.
func (s *Server) begin(w http.ResponseWriter, who *access.Caller, by usage.Rank) (end func(), err error) {
	if end, err = s.service.Begin(who, by); err != nil {
		w.Header().Set("Connection", "close") // it may be one too many
	}
	return end, err
}

// serve answers a request that does not last as long as its client wants.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, to *route, subject string) error {
	who, rank := access.From(r.Context()), s.service.Guard.Rank(to.action)
	if to.limit > 0 {
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			free, err := s.service.Take(who, usage.UnreadBytes, pageMemory, rank)
			if err != nil {
				return err
			}
			defer free()
		}
		ctx, cancel := context.WithTimeout(r.Context(), to.limit)
		defer cancel()
		r = r.WithContext(ctx)
		// The deadline of the server counts from the arrival of the request, which may take longer than that.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(to.limit + answerTimeout))
	}
	r.Body = http.MaxBytesReader(w, r.Body, bodySizeMax)
	if rank == usage.Urgent && to.action != acquireLock {
		body, err := bodyOf(r)
		if err != nil {
			return err
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		leave := s.run(&w, &r)
		defer leave()
	}
	return to.serve(s, w, r, subject)
}

// run waits until a short request of a client may run. The next one runs when leave is called, or already
// when this one begins to write to w: the client may read slowly. r gets a context that says when it arrived.
func (s *Server) run(w *http.ResponseWriter, r **http.Request) (leave func()) {
	ctx, replied := s.service.Arrived((*r).Context())
	*r = (*r).WithContext(ctx)
	next := s.service.Run(access.From(ctx))
	leave = sync.OnceFunc(func() { replied(); next() })
	*w = &leavingWriter{*w, leave}
	return leave
}

// A leavingWriter calls leave before it writes.
type leavingWriter struct {
	http.ResponseWriter
	leave func()
}

func (w *leavingWriter) Write(b []byte) (int, error) {
	w.leave()
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w *leavingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// noRoute is the error for a path that does not exist. If a lock's name contains an unescaped /, it shows the correct
// path.
func noRoute(method, path string) error {
	name, isLock := strings.CutPrefix(path, "/v1/locks/")
	verb := ""
	if method == http.MethodPost { // otherwise a mistyped action would be reported as a part of the name
		end := max(strings.LastIndexByte(name, '/'), 0)
		name, verb = name[:end], name[end:]
		isLock = isLock && name != "" && (verb == "/acquire" || verb == "/release" || verb == "/extend" || verb == "/store")
	}
	if !isLock {
		return refuse(http.StatusNotFound, "unknown path; GET / lists all paths")
	}
	return refuse(http.StatusNotFound, fmt.Sprintf("a / in the name of a lock must be written as %%2F: /v1/locks/%s%s", strings.ReplaceAll(name, "/", "%2F"), verb))
}
