// Package web serves a node over HTTP/1: its state, for curl and for probes, and locks, for scripts and for languages without a client library.
// docs/http.md describes the paths and their bodies; GET / lists them.
//
//	server, err := web.New(svc, web.Options{})
//	...
//	go server.Serve(port.Listener(transport.HTTP))
//	...
//	server.Shutdown(ctx)
//
// A client over HTTP does not number its commands. The server's agent.Agent does, in a session of this node, on behalf of the client's
// session or of nobody. A wait belongs to its request and ends when the connection closes.
//
// Web pages in a user's browser can do nothing here. Against DNS rebinding, all paths but the probes refuse requests with a foreign host name. No
// answer allows another origin to read it. Requests that change something must be JSON, for which a browser asks first, and must not come from
// another origin. The paths of a Guest, such as those of etcd's API (docs/etcd.md), are open to any Content-Type, because their clients send
// none. They refuse what a browser sends for a foreign page by its Origin and Sec-Fetch-Site.
package web
