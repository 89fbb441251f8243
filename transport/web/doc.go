// Package web serves a node over HTTP/1. It exposes the node's state to curl and health probes, and
// locks to scripts and to languages without a client library. docs/reference/http.md describes the API, and
// GET / lists its paths.
//
//	server, err := web.New(svc, web.Options{})
//	...
//	go server.Serve(port.Listener(transport.HTTP))
//	...
//	server.Shutdown(ctx)
//
// Plain HTTP clients do not assign sequence numbers. The service's Agent does, in a session that
// belongs to this node, on behalf of the client's session if it has one. A wait is tied to its
// request, and ends when the connection closes.
//
// Client libraries use a session stream instead (stream.go, docs/reference/client-protocol.md): they upgrade one
// connection to JSON lines, and number their own commands, like the Go client.
//
// Third-party web pages cannot use this API through a visitor's browser. To prevent DNS rebinding,
// every path except the probes rejects unrecognized host names if the client might be a browser. No
// response is readable cross-origin. Mutating requests must be JSON, which browsers preflight, and
// must not be cross-origin. The paths of a SubHandler, such as the etcd API (docs/guide/etcd.md), accept
// any Content-Type, because their clients send none. They rely on the Origin and Sec-Fetch-Site
// headers instead.
package web
