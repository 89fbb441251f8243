package server

import (
	"net/http"
	"strings"
)

// Handler returns the read-only part of the HTTP API, for the program's own server. Register it for
// a subtree of an http.ServeMux, or behind http.StripPrefix:
//
//	mux.Handle("/debug/lockd/", locks.Handler())
//
// Below that path it serves the probes readyz and healthz to every client. The metrics, the
// dashboard at ui and the rest show lock names, holders and stored values. They need an auth token
// that the policy accepts, or [Config.PublicHandler].
func (s *Server) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.StripPrefix(mountPoint(r), s.handler).ServeHTTP(w, r)
	})
}

// mountPoint returns the part of a request's path that a ServeMux has matched, without the final
// slash, or "" if that part has already been stripped.
func mountPoint(r *http.Request) string {
	_, path, _ := strings.Cut(r.Pattern, "/") // after any method and host
	prefix := strings.TrimSuffix("/"+path, "/")
	if !strings.HasPrefix(r.URL.Path, prefix+"/") {
		return ""
	}
	return prefix
}
