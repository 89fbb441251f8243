package fleet

import "net/http"

// Handler is [github.com/lockd-io/lockd/cluster/server.Server.Handler]: it serves the probes readyz
// and healthz.
//
//	mux.Handle("/debug/lockd/", locks.Handler())
//
// With [Config.PublicHandler], it also serves metrics and a read-only dashboard. A replica without
// a log gets the locks from a member.
func (r *Replica) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.node.Server().Handler().ServeHTTP(w, request) // a replica can replace its server
	})
}
