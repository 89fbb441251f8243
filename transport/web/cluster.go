package web

import "net/http"

// headerCluster has a cluster's ID: in a request the client's, and in the response to an upgrade
// the node's.
const headerCluster = "Lockd-Cluster"

// headerFleet has the service.FleetLabel in the response to an upgrade, if the node is in a fleet.
const headerFleet = "Lockd-Fleet"

// checkCluster rejects a request that names another cluster.
func (s *Server) checkCluster(r *http.Request) error {
	if ids := r.Header[headerCluster]; len(ids) > 0 {
		return s.service.CheckCluster(r.Context(), ids[0])
	}
	return nil
}
