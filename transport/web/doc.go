// Package web serves a node over HTTP/1: locks for scripts and for the Python and JavaScript
// clients, every operator action, /healthz and /readyz for probes, /metrics for Prometheus, and the
// dashboard at /ui. GET / lists the paths, and docs/reference/http.md describes them.
//
// Every node of package [github.com/lockd-io/lockd/cluster/server] serves it. Applications do not
// import this package. To keep other web pages out, a node rejects browsers that use a host name
// that it does not know, so name any proxy in front of it in server.Config.ExternalURLs.
package web

// The design, for contributors.
//
// Plain HTTP clients do not assign sequence numbers. The service's Agent does, in a session that
// belongs to this node, on behalf of the client's session if it has one. A wait is tied to its
// request, and ends when the connection closes.
//
// Client libraries use a session stream instead (stream.go, test/conformance/PROTOCOL.md):
// they send JSON lines on one WebSocket, and number their own commands, like the Go client.
//
// Third-party web pages cannot use this API through a visitor's browser. To prevent DNS rebinding,
// every path except the probes rejects unrecognized host names if the client might be a browser. No
// response is readable cross-origin. Mutating requests must be JSON, which browsers preflight, and
// must not be cross-origin. The paths of a SubHandler, such as the etcd API (docs/guide/etcd.md),
// accept any Content-Type, because their clients send none. They rely on the Origin and
// Sec-Fetch-Site headers instead.
