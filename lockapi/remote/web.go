package remote

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/lockd-io/lockd/lockapi/certs"
)

// webTimeout is how long a node may take to start its response. The overview first counts changes
// for a second.
const webTimeout = 5 * time.Second

// changeTimeout is webTimeout for a mutation, which may release a hundred thousand locks.
const changeTimeout = time.Minute + webTimeout

// A Web sends HTTP requests to nodes, with the same TLS settings, certificate and token as a
// Backend with the same options.
type Web struct {
	endpoints []string
	options   Options
	transport http.Transport
}

// OpenWeb returns a Web, which must be closed. It does not connect. The error is ErrInvalid.
func OpenWeb(endpoints []string, o Options) (*Web, error) {
	if err := o.prepare(endpoints); err != nil {
		return nil, err
	}
	if o.Dial == nil {
		o.Dial = dialTCP
	}
	w := &Web{endpoints: slices.Clone(endpoints), options: o}
	w.transport = http.Transport{
		DialContext: w.dial, DialTLSContext: w.dialTLS,
		// Each request gets its own connection, so that it uses the current certificate and token.
		DisableKeepAlives: true, ResponseHeaderTimeout: webTimeout,
	}
	return w, nil
}

// Endpoints returns the endpoints passed to OpenWeb.
func (w *Web) Endpoints() []string { return slices.Clone(w.endpoints) }

// Get sends a GET request to an endpoint. It does not follow redirects, which nodes never send. The
// caller must close the response body.
func (w *Web) Get(ctx context.Context, endpoint, path string, header http.Header) (*http.Response, error) {
	return w.send(ctx, http.MethodGet, endpoint, path, header)
}

// Post is Get for a mutation without a body.
func (w *Web) Post(ctx context.Context, endpoint, path string) (*http.Response, error) {
	return w.send(ctx, http.MethodPost, endpoint, path, http.Header{"Content-Type": {"application/json"}})
}

func (w *Web) send(ctx context.Context, method, endpoint, path string, header http.Header) (*http.Response, error) {
	token, err := w.options.readToken()
	if err != nil {
		return nil, err
	}
	scheme := "http://"
	if w.options.encrypted() {
		scheme = "https://"
	}
	r, err := http.NewRequestWithContext(ctx, method, scheme+endpoint+path, nil)
	if err != nil {
		return nil, err
	}
	r.Header = header.Clone()
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+string(token))
	}
	transport := &w.transport
	if method != http.MethodGet {
		transport = w.transport.Clone()
		transport.ResponseHeaderTimeout = changeTimeout
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return nil, reason(w.options.Credentials.Explain(err))
	}
	return response, nil
}

// Close stops watching the TLS files.
func (w *Web) Close() { w.options.closeFiles() }

func (w *Web) dial(ctx context.Context, _, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, webTimeout)
	defer cancel()
	return w.options.dialClear(ctx, address)
}

func (w *Web) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, webTimeout)
	defer cancel()
	c, err := w.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(address)
	config := w.options.Credentials.Call(host)
	config.NextProtos = []string{certs.ProtocolHTTP}
	secure := tls.Client(c, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = c.Close()
		return nil, err
	}
	return secure, nil
}
