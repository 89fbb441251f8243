package main

import (
	"bufio"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"sync/atomic"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// A link relays one client's connections to the nodes, until the process exits. It can be cut, and
// it can withhold a session's events while the responses pass. A node does that too if an event
// exceeds a buffer, but too rarely for a test.
type link struct {
	addresses []string // on loopback, one for each node
	proxies   []*tcpproxy.Proxy

	withholds   atomic.Bool
	hasWithheld atomic.Bool // any event, since the last restore
}

func newLink(nodes []string) (*link, error) {
	l := new(link)
	for _, node := range nodes {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		server := &http.Server{Handler: l.relay(node), Protocols: new(http.Protocols)}
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetUnencryptedHTTP2(true)
		go func() { log.Fatal(server.Serve(listener)) }()
		proxy, err := tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) { c.Forward(listener.Addr().String(), nil) })
		if err != nil {
			return nil, err
		}
		l.addresses, l.proxies = append(l.addresses, proxy.Address()), append(l.proxies, proxy)
	}
	return l, nil
}

// cut resets all connections, and refuses new ones until restore.
func (l *link) cut() {
	for _, p := range l.proxies {
		p.SetDown(true)
	}
}

// restore lets the client connect again. No connection survives it, because a node sends an event
// only once on each WebSocket.
func (l *link) restore(withholdsEvents bool) {
	l.cut()
	l.withholds.Store(withholdsEvents)
	l.hasWithheld.Store(false)
	for _, p := range l.proxies {
		p.SetDown(false)
	}
}

// passesEvent reports whether to forward an event.
func (l *link) passesEvent() bool {
	if !l.withholds.Load() {
		return true
	}
	l.hasWithheld.Store(true)
	return false
}

// relay forwards each request on a new connection, so that none is left over from an outage.
func (l *link) relay(node string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		transport := &http.Transport{Protocols: new(http.Protocols), DisableKeepAlives: true}
		transport.Protocols.SetHTTP1(r.ProtoMajor == 1)
		transport.Protocols.SetUnencryptedHTTP2(r.ProtoMajor == 2)
		proxy := httputil.ReverseProxy{
			Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", node },
			Transport: transport, FlushInterval: -1, ModifyResponse: l.filter,
			ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
			ErrorLog:     log.New(io.Discard, "", 0),
		}
		proxy.ServeHTTP(w, r)
	}
}

// filter makes a session's stream omit the events that the link withholds.
func (l *link) filter(r *http.Response) error {
	f := &filtered{Closer: r.Body, from: bufio.NewReader(r.Body), passesEvent: l.passesEvent}
	switch {
	case r.StatusCode == http.StatusSwitchingProtocols:
		f.Writer, f.next = r.Body.(io.Writer), f.nextWebSocketFrame
		r.Body = f
	case r.Request.URL.Path == lockdv1.Lockd_Stream_FullMethodName:
		f.next = f.nextGRPCMessage
		r.Body = f
	}
	return nil
}
