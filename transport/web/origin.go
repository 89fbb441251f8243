package web

import (
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// check verifies that a request uses the route's method. A mutating request must also be JSON, and
// must not be cross-origin.
//
// Any web page can make a browser POST to any address, but for JSON the browser sends a preflight
// request and adds the page's origin. A DELETE without a body needs no content type, because it is
// always preflighted.
func (s *Server) check(w http.ResponseWriter, r *http.Request, action string) error {
	method, _, _ := strings.Cut(action, " ")
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	read := method == http.MethodGet
	switch {
	case r.Method != method && !(read && r.Method == http.MethodHead):
		if read {
			method = "GET, HEAD"
		}
		w.Header().Set("Allow", method)
		return newHTTPError(http.StatusMethodNotAllowed, "this path allows only "+strings.ReplaceAll(method, ", ", " and "))
	case read && r.ContentLength != 0:
		return newHTTPError(http.StatusRequestEntityTooLarge, "this path does not accept a body")
	case read:
		return nil
	case !s.sameOrigin(r):
		return errOrigin
	case action == restoreBackup && kind != typeBackup: // a browser preflights this type too
		return newHTTPError(http.StatusUnsupportedMediaType, "the body must be a backup, with Content-Type: "+typeBackup)
	case action == restoreBackup:
	case (method == http.MethodPost || r.ContentLength != 0) && kind != typeJSON:
		return newHTTPError(http.StatusUnsupportedMediaType, "the body must be JSON, with Content-Type: "+typeJSON)
	case action == actionUnlockState: // Terraform's user can configure only the URL
	case r.URL.RawQuery != "": // ignoring it would mislead, and secrets in URLs end up in logs
		return invalid("query parameters are not allowed here: use the JSON body")
	}
	return nil
}

// externalURLsOption names Options.ExternalURLs for both lockd serve and an embedding program.
const externalURLsOption = "the node's --external-url (in Go, ExternalURLs)"

var (
	errOrigin = newHTTPError(http.StatusForbidden,
		"cross-origin requests are not allowed; behind a proxy, add the page's URL to "+externalURLsOption)
	errHost = newHTTPError(http.StatusMisdirectedRequest,
		"unrecognized host name: use the node's IP address, or add this URL to "+externalURLsOption)
)

// sameOrigin reports whether a request comes from this server's own page, or has no Origin header
// (only browsers send it). isOwnHost has already checked the host, but its rules are too lax for an
// origin: an attacker's page could be at http://203.0.113.5, or on another port of this machine.
//
// A proxy usually changes the Host header, so that it no longer matches the origin. The browser's
// own comparison in Sec-Fetch-Site is then used, or Options.ExternalURLs where it sends none.
func (s *Server) sameOrigin(r *http.Request) bool {
	origins := r.Header.Values("Origin")
	if len(origins) != 1 {
		return len(origins) == 0
	}
	u, err := url.Parse(origins[0])
	return err == nil && u.Host != "" &&
		(strings.EqualFold(u.Host, r.Host) || s.origins[originOf(u)] || r.Header.Get("Sec-Fetch-Site") == "same-origin")
}

// originOf returns a URL's origin as a browser writes it: in lowercase, without the default port.
func originOf(u *url.URL) string {
	defaultPort := ":80"
	if u.Scheme == "https" {
		defaultPort = ":443"
	}
	return u.Scheme + "://" + strings.ToLower(strings.TrimSuffix(u.Host, defaultPort))
}

// sameSite returns false if a browser reports that another site's page caused the request. Browsers
// send this header only to trustworthy origins, such as localhost.
func sameSite(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "same-origin", "none":
		return true
	default:
		return false
	}
}

// mightBeBrowser returns false only if a web page cannot have caused the request. DNS rebinding
// needs a browser, so other clients can use any host name.
//
// It relies on headers that the Fetch standard does not let a page change or remove. A browser adds
// Origin to every request except GET and HEAD. It lists deflate in Accept-Encoding, unless the
// request has a Range. Firefox lets a page replace User-Agent, so that header proves nothing, but
// it and Accept-Language still give most browsers away if a proxy has rewritten Accept-Encoding.
func mightBeBrowser(r *http.Request) bool {
	has := func(name string) bool { return len(r.Header[name]) > 0 }
	if has("Origin") || has("Sec-Fetch-Site") || strings.HasPrefix(r.UserAgent(), "Mozilla/") {
		return true
	}
	read := r.Method == http.MethodGet || r.Method == http.MethodHead
	return read &&
		(strings.Contains(r.Header.Get("Accept-Encoding"), "deflate") || has("Range") || has("Accept-Language"))
}

// isOwnHost reports whether a request was sent to a host name that an attacker cannot own: an IP
// address, localhost, a name without a dot, or one from Options. This prevents DNS rebinding: the
// owner of evil.example can point that name at this node, so that a browser treats the attacker's
// page and this server as one origin, but the Host header still says evil.example.
func (s *Server) isOwnHost(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = strings.TrimSuffix(strings.TrimPrefix(hostport, "["), "]")
	}
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	return s.hosts["*"] || s.hosts[host] || host != "" && !strings.Contains(host, ".") ||
		strings.HasSuffix(host, ".localhost")
}
