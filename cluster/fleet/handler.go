package fleet

import "net/http"

// Handler is [github.com/lockd-io/lockd/cluster/server.Server.Handler]: it serves readyz, healthz,
// metrics and a read-only dashboard. A replica without a log gets the locks from a member.
//
//	mux.Handle("/debug/lockd/", locks.Handler())
//
// It has no authentication, and shows lock names, holders and stored values, so keep it from
// untrusted clients.
func (r *Replica) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.node.Server().Handler().ServeHTTP(w, request) // a replica can replace its server
	})
}
