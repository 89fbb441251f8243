package web

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"strings"

	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/overview"
	"github.com/lockd-io/lockd/transport/serving/usage"
	"github.com/lockd-io/lockd/transport/web/internal/ui"
)

const typeEvents = "text/event-stream"

// wantsEvents reports whether the client asked for a stream.
func wantsEvents(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), typeEvents) }

// watch subscribes to the board, and to the lock that the query names, until end is called.
func (s *Server) watch(r *http.Request) (viewer *overview.Viewer, end func(), err error) {
	if s.board == nil {
		return nil, nil, noRoute(r.Method, r.URL.Path)
	}
	if !s.sameOrigin(r) || !sameSite(r) { // a cross-origin page could use up the viewer quota
		return nil, nil, errOrigin
	}
	p, err := parse(r, "lock")
	if err != nil {
		return nil, nil, invalid(err.Error())
	}
	who := access.From(r.Context())
	free, err := s.service.Take(who, usage.Followers, 1, usage.Urgent)
	if err != nil {
		return nil, nil, err
	}
	if viewer, err = s.board.Watch(who, p.lock); err != nil {
		free()
		return nil, nil, err
	}
	return viewer, func() { viewer.Close(); free() }, nil
}

// nextPage waits for the viewer's next page. At a read-only address, the page offers no actions.
func nextPage(ctx context.Context, r *http.Request, viewer *overview.Viewer) (*overview.Page, error) {
	page, err := viewer.Next(ctx)
	if err == nil && (isMounted(ctx) || isRelayed(r)) {
		page.May.Transfer = false
		if page.Chosen != nil {
			page.Chosen.MayRelease = false
		}
	}
	return page, err
}

// showOverview responds with one page. Without other viewers, it first measures rates for a second.
func (s *Server) showOverview(w http.ResponseWriter, r *http.Request, _ string) error {
	viewer, end, err := s.watch(r)
	if err != nil {
		return err
	}
	defer end()
	for {
		page, err := nextPage(r.Context(), r, viewer)
		if err != nil {
			return err
		}
		if page.Seconds > 0 {
			return respond(w, page)
		}
	}
}

// showFindings runs the checks on a fresh poll of the cluster.
func (s *Server) showFindings(w http.ResponseWriter, r *http.Request, _ string) error {
	if s.examine == nil {
		return noRoute(r.Method, r.URL.Path)
	}
	return respond(w, s.examine().Report(access.From(r.Context())))
}

// streamOverview sends a page about once a second, until the client disconnects or loses its
// rights. A page that has not changed is replaced by a heartbeat. There is no other heartbeat, so a
// viewer can take each one for a confirmation of the last page.
func (s *Server) streamOverview(w http.ResponseWriter, r *http.Request) error {
	viewer, end, err := s.watch(r)
	if err != nil {
		return err
	}
	defer end()
	w.Header().Set("Content-Type", typeEvents)
	to := newStream(w, nil)
	defer to.extend()
	var last []byte
	for access.From(r.Context()).Known() {
		page, err := nextPage(r.Context(), r, viewer)
		if err != nil {
			return nil // the client has disconnected, or the node is stopping
		}
		message := []byte(": still here\n\n")
		timeless := *page // compare without the time, which always differs
		timeless.Now = 0
		if now := encode(&timeless); !bytes.Equal(now, last) {
			last, message = now, fmt.Appendf(nil, "data: %s\n\n", encode(page))
		}
		if _, err := to.Write(message); err != nil || to.conn.Flush() != nil {
			return nil // the client has disconnected
		}
	}
	return nil
}

// encode marshals a document that has only strings and numbers, which cannot fail.
func encode(document any) []byte {
	text, err := json.Marshal(document)
	if err != nil {
		panic("web: " + err.Error())
	}
	return text
}

// pagePolicy restricts the dashboard to its own files, forbids framing it, and prevents scripts
// from parsing strings as markup.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; " +
	"frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// page serves one of the dashboard's files, or the page itself if file is "".
func (s *Server) page(w http.ResponseWriter, r *http.Request, file string) error {
	if s.board == nil {
		return noRoute(r.Method, r.URL.Path)
	}
	if exposesAuthToken(r) {
		return &httpError{http.StatusForbidden, "forbidden",
			"the dashboard needs TLS, or a browser on this machine: start the nodes with certificates, or use an SSH tunnel"}
	}
	if strings.HasSuffix(r.URL.Path, "/") { // the page's relative URLs resolve against /ui, not /ui/
		// http.Redirect would make this absolute, without the prefix that a proxy or mux stripped.
		w.Header().Set("Location", "../ui")
		w.WriteHeader(http.StatusPermanentRedirect)
		return nil
	}
	body, kind, found := ui.File(file)
	if !found {
		return noRoute(r.Method, r.URL.Path)
	}
	h := w.Header()
	h.Set("Content-Type", kind)
	h.Set("Content-Security-Policy", pagePolicy)
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	_, _ = w.Write(body)
	return nil
}

// exposesAuthToken reports whether the user would type an auth token into a page that reached them
// unencrypted over a network. The files themselves are public, so a proxy that claims to terminate
// TLS can be believed.
func exposesAuthToken(r *http.Request) bool {
	protected := isEncrypted(r) || fromLoopback(r) || r.Header.Get("X-Forwarded-Proto") == "https"
	return !protected && !isPublic(r)
}

// fromLoopback reports whether the client is on this machine.
func fromLoopback(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && from.Addr().Unmap().IsLoopback()
}
