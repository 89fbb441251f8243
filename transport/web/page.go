package web

import (
	"net/http"
	"net/netip"
	"strings"

	"github.com/lockd-io/lockd/transport/web/internal/ui"
)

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
