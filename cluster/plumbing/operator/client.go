// Package operator is the client of a cluster's HTTP API for operators: see
// docs/reference/http.md. The command line and the test harnesses use it.
//
// An action goes to one node, preferably the leader (choose.go). The client tries another node only
// if it could not connect. After backend.ErrUnknown the action might have taken effect, and after
// any other error it has not. Only Hold, whose attempts have one outcome, is ever sent twice.
//
// Reads that need no particular node try each endpoint in turn (read.go).
package operator

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	typeEvents = "text/event-stream"
	typeJSON   = "application/json"
	typeBackup = "application/octet-stream"

	// responseTimeout is how long a node may take to accept a connection, and to start its response
	// to a read. The overview first counts changes for a second.
	responseTimeout = 5 * time.Second
	// deadlineMargin is how long before the client's deadline a node abandons an action, so that
	// the client learns how far it got.
	deadlineMargin = 500 * time.Millisecond
	// sizeMax protects against a server that is not a node. A real document is about 100 KB.
	sizeMax = 8 << 20
)

// ErrNotEndpoint means that an address was not dialed, because of remote.Options.EndpointsOnly. It
// says nothing about the node there.
var ErrNotEndpoint = errors.New("it is not an endpoint: add it, or turn off --endpoints-only (LOCKD_ENDPOINTS_ONLY)")

// A Client sends requests to a cluster's nodes. It is safe for concurrent use.
type Client struct {
	endpoints []string
	options   remote.Options
	names     *dnscache.Cache // nil if the caller's Dial resolves names

	chosen atomic.Pointer[node] // the node for actions; nil before the first, and after a failure
}

// Open returns a client, which must be closed. It uses the same TLS settings, certificate, auth
// token, cluster ID and EndpointsOnly as a remote.Backend with these options. It does not connect.
// The error is ErrInvalid.
func Open(endpoints []string, o remote.Options) (*Client, error) {
	if err := remote.Check(endpoints, o); err != nil {
		return nil, err
	}
	c := &Client{endpoints: setting.Trim(endpoints), options: o}
	if o.Dial == nil {
		c.names = dnscache.New(dnscache.System)
		c.options.Dial = dial.TCP
	}
	if o.TLS.Given() {
		var err error
		if c.options.Credentials, err = certs.OpenClient(o.Logger, o.TLS); err != nil {
			return nil, fmt.Errorf("%w: TLS: %w", backend.ErrInvalid, err)
		}
	}
	return c, nil
}

// Close stops watching the TLS files, and cancels lookups.
func (c *Client) Close() {
	c.names.Close()
	if c.options.TLS.Given() {
		c.options.Credentials.Close()
	}
}

// Endpoints returns the endpoints passed to Open.
func (c *Client) Endpoints() []string { return slices.Clone(c.endpoints) }

// AwaitLookup waits until any of the addresses can be dialed without waiting for DNS, but no longer
// than a resolver with a dead server needs. The client's own timeouts begin only then. Call it
// before starting one that a slow name server must not use up.
func (c *Client) AwaitLookup(ctx context.Context, addresses ...string) {
	if c.options.EndpointsOnly { // the others are never dialed
		isOther := func(address string) bool { return !slices.Contains(c.endpoints, address) }
		addresses = slices.DeleteFunc(slices.Clone(addresses), isOther)
	}
	c.names.Await(ctx, addresses...)
}

// A target is one of an endpoint's addresses. Except in a fleet, the certificate there must name
// the endpoint's host.
type target struct{ endpoint, address string }

// A request is what to send to a node. Without a content type it is a GET, and otherwise a POST.
type request struct {
	path        string
	header      http.Header
	contentType string
	body        io.Reader
	cluster     string // the ID of the only cluster that may serve it, or ""
}

// Get sends a GET request to an endpoint. It does not follow redirects, which nodes never send. The
// caller must close the response body.
func (c *Client) Get(ctx context.Context, endpoint, path string, header http.Header) (*http.Response, error) {
	response, _, err := c.send(ctx, target{endpoint, endpoint}, request{path: path, header: header})
	return response, err
}

// send makes one request, on a connection of its own so that it uses the current certificate and
// auth token. If sent is false, the node has received nothing.
func (c *Client) send(ctx context.Context, to target, q request) (_ *http.Response, sent bool, err error) {
	//fault:operator-leaves-its-endpoints false
	if c.options.EndpointsOnly && !slices.Contains(c.endpoints, to.endpoint) {
		return nil, false, ErrNotEndpoint
	}
	r, err := c.newRequest(ctx, to.endpoint, q)
	if err != nil {
		return nil, false, err
	}
	conn, err := c.connect(ctx, to)
	if err != nil {
		return nil, false, c.explain(err)
	}
	connected := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	transport := &http.Transport{
		DialContext: connected, DialTLSContext: connected, DisableKeepAlives: true,
		ExpectContinueTimeout: responseTimeout,
	}
	if r.Method == http.MethodGet {
		transport.ResponseHeaderTimeout = c.patience()
	} else if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		left -= min(deadlineMargin, left/4)
		r.Header.Set("Lockd-Timeout-Ms", strconv.FormatInt(max(1, left.Milliseconds()), 10))
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		_ = conn.Close() // in case the transport never took it
		return nil, true, c.explain(err)
	}
	return response, true, nil
}

// patience is responseTimeout for a request for which the node might have to ask distant members.
func (c *Client) patience() time.Duration {
	if n := c.chosen.Load(); n != nil {
		return wait.Scaled(responseTimeout, n.status.Condition.HeartbeatTimeout)
	}
	return responseTimeout
}

func (c *Client) newRequest(ctx context.Context, endpoint string, q request) (*http.Request, error) {
	authToken, err := dial.ReadAuthToken(c.options.AuthTokenFile)
	if err != nil {
		return nil, err
	}
	method, scheme := http.MethodGet, "http://"
	if q.contentType != "" {
		method = http.MethodPost
	}
	if c.options.Credentials != nil {
		scheme = "https://"
	}
	r, err := http.NewRequestWithContext(ctx, method, scheme+endpoint+q.path, q.body)
	if err != nil {
		return nil, err
	}
	maps.Copy(r.Header, q.header)
	if q.contentType != "" {
		r.Header.Set("Content-Type", q.contentType)
	}
	if q.cluster != "" {
		r.Header.Set("Lockd-Cluster", q.cluster)
	}
	if authToken != "" {
		r.Header.Set("Authorization", "Bearer "+authToken)
	}
	return r, nil
}

func (c *Client) connect(ctx context.Context, to target) (net.Conn, error) {
	c.AwaitLookup(ctx, to.address)
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	connect := c.names.Dialer(c.options.Dial)
	if c.options.Credentials == nil && c.options.AuthTokenFile != "" {
		return dial.Loopback(ctx, connect, to.address)
	}
	conn, err := connect(ctx, to.address)
	if err != nil || c.options.Credentials == nil {
		return conn, err
	}
	host, _, _ := net.SplitHostPort(to.endpoint)
	config := c.options.Credentials.Call(host)
	config.NextProtos = []string{pki.ProtocolHTTP}
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return silentClose{secure}, nil
}

// A silentClose closes without TLS's closing alert, which HTTP does not need. A node closes after
// its response without reading again, so an alert that arrives first would make its kernel reset
// the connection. One reset ends a kubectl port-forward.
type silentClose struct{ *tls.Conn }

func (c silentClose) Close() error { return c.NetConn().Close() }

// explain returns the useful part of a connection's error.
func (c *Client) explain(err error) error {
	err = c.options.Credentials.Explain(err)
	return cmp.Or(dial.Cause(err), err)
}
