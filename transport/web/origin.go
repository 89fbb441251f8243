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
func check(w http.ResponseWriter, r *http.Request, method string) error {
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
	case !sameOrigin(r):
		return errOrigin
	case (method == http.MethodPost || r.ContentLength != 0) && kind != typeJSON:
		return newHTTPError(http.StatusUnsupportedMediaType, "the body must be JSON, with Content-Type: "+typeJSON)
	case r.URL.RawQuery != "": // ignoring it would mislead, and secrets in URLs end up in logs
		return invalid("query parameters are not allowed here: use the JSON body")
	}
	return nil
}

var errOrigin = newHTTPError(http.StatusForbidden, "cross-origin requests are not allowed")

// sameOrigin reports whether the request's Origin header matches its host and port, or is absent
// (only browsers send it). isOwnHost has already checked the host, but its rules are too lax for an
// origin: an attacker's page could be at http://203.0.113.5, or on another port of this machine.
func sameOrigin(r *http.Request) bool {
	origins := r.Header.Values("Origin")
	if len(origins) == 0 {
		return true
	}
	u, err := url.Parse(origins[0])
	return err == nil && len(origins) == 1 && u.Host != "" && strings.EqualFold(u.Host, r.Host)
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

// isOwnHost reports whether a request was sent to a host name that an attacker cannot own: an IP
// address, localhost, a name without a dot, or one of Options.Hosts. This prevents DNS rebinding:
// the owner of evil.example can point that name at this node, so that a browser treats the
// attacker's page and this server as one origin, but the Host header still says evil.example.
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
