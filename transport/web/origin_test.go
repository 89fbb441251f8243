package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// served returns the response to a request with headers of the form "Name: value".
func served(ctx context.Context, s *Server, method, url string, headers ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, method, url, nil)
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
	}
	s.Handler().ServeHTTP(w, r)
	return w
}

// Programs can use any host name. A page that has rebound its name to the node cannot, whichever
// headers it sets or removes.
func TestHostNamesOfPrograms(t *testing.T) {
	s := serverFor(t, &fakeNode{}, fixture{SubHandler: fakeSubHandler{func(http.ResponseWriter, *http.Request) {}}})
	const disguised = "User-Agent: curl/8.5.0"
	for name, c := range map[string]struct {
		method  string
		headers []string
		allowed bool
	}{
		"curl":                   {"GET", []string{disguised, "Accept: */*"}, true},
		"Prometheus":             {"GET", []string{"User-Agent: Prometheus/3.5.0", "Accept-Encoding: gzip"}, true},
		"wget":                   {"GET", []string{"User-Agent: Wget/1.21", "Accept-Encoding: identity"}, true},
		"Python's requests":      {"POST", []string{"Accept-Encoding: gzip, deflate"}, true},
		"a page":                 {"GET", []string{disguised, "Accept-Encoding: gzip, deflate"}, false},
		"a page's HEAD":          {"HEAD", []string{disguised, "Accept-Encoding: gzip, deflate"}, false},
		"a page's range":         {"GET", []string{disguised, "Accept-Encoding: identity", "Range: bytes=0-"}, false},
		"a page's empty range":   {"GET", []string{disguised, "Accept-Encoding: identity", "Range: "}, false},
		"a page's POST":          {"POST", []string{disguised, "Origin: http://locks.example"}, false},
		"a hidden origin":        {"POST", []string{disguised, "Origin: null"}, false},
		"a page with TLS":        {"GET", []string{disguised, "Sec-Fetch-Site: same-origin"}, false},
		"a page through a cache": {"GET", []string{disguised, "Accept-Encoding: gzip", "Accept-Language: en"}, false},
		"an old browser's form":  {"POST", []string{"User-Agent: Mozilla/5.0"}, false},
	} {
		want := http.StatusMisdirectedRequest
		if c.allowed {
			want = http.StatusOK
		}
		if w := served(t.Context(), s, c.method, "http://locks.example/guest/x", c.headers...); w.Code != want {
			t.Errorf("%s: %d, want %d", name, w.Code, want)
		}
	}
}

// The dashboard can make changes through a proxy, whichever Host header the proxy sends. Pages from
// other origins cannot.
func TestOriginsBehindProxy(t *testing.T) {
	s := serverFor(t, &fakeNode{}, fixture{
		SubHandler:   fakeSubHandler{func(http.ResponseWriter, *http.Request) {}},
		ExternalURLs: []string{"http://Locks.example:8080/lockd/", "https://other.example:443"},
	})
	for _, c := range []struct {
		host, origin, site string
		want               int
	}{
		{"10.0.0.1:7600", "http://locks.example:8080", "", http.StatusOK},
		{"locks.example", "http://locks.example:8080", "", http.StatusOK},
		{"10.0.0.1:7600", "https://other.example", "", http.StatusOK},
		{"10.0.0.1:7600", "https://unlisted.example", "same-origin", http.StatusOK},
		{"10.0.0.1:7600", "https://unlisted.example", "same-site", http.StatusForbidden},
		{"10.0.0.1:7600", "http://unlisted.example", "", http.StatusForbidden},
		{"10.0.0.1:7600", "http://other.example", "", http.StatusForbidden},
		{"locks.example", "http://locks.example:3000", "", http.StatusForbidden},
		{"unlisted.example", "https://unlisted.example", "same-origin", http.StatusMisdirectedRequest},
	} {
		w := served(t.Context(), s, "POST", "http://"+c.host+"/guest/x", "Origin: "+c.origin, "Sec-Fetch-Site: "+c.site)
		if w.Code != c.want {
			t.Errorf("%+v: got %d; want %d", c, w.Code, c.want)
		}
	}
	for _, text := range []string{"", "a.example", "a.example:80", "ftp://a.example", "http://", "http://*"} {
		if _, err := newServer(&fakeNode{}, fixture{ExternalURLs: []string{text}}); err == nil {
			t.Errorf("%q is accepted as a URL", text)
		}
	}
}

// Every kind of stream asks proxies not to buffer it.
func TestStreamsAreNotBuffered(t *testing.T) {
	n, _ := newOperated(t)
	o := n.options()
	o.SubHandler = fakeSubHandler{func(http.ResponseWriter, *http.Request) {}}
	s := serverFor(t, &fakeNode{}, o)
	defer func() { assert.NoError(t, closeServer(t.Context(), s)) }()
	gone, cancel := context.WithCancel(t.Context())
	cancel() // ends each stream after its headers
	for _, path := range []string{"/v1/events", "/v1/overview", "/guest/wait"} {
		w := served(gone, s, "GET", "http://localhost"+path, "Accept: "+typeEvents)
		if w.Code != http.StatusOK || w.Header().Get("X-Accel-Buffering") != "no" {
			t.Errorf("%s: got %d, %v; want 200 with X-Accel-Buffering: no", path, w.Code, w.Header())
		}
	}
}
