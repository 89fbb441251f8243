package web

import "net/http"

// headerCluster has a cluster's ID: in a request the client's, and in the response to an upgrade
// the node's.
const headerCluster = "Lockd-Cluster"

// checkCluster rejects a request that names another cluster.
func (s *Server) checkCluster(r *http.Request) error {
	if ids := r.Header[headerCluster]; len(ids) > 0 {
		return s.service.CheckCluster(r.Context(), ids[0])
	}
	return nil
}

// clusterID returns the ID of this node's cluster, or "" if it has none. It is not settled while
// the cluster waits for the backup of the one that it replaces.
func (s *Server) clusterID() (id string, settled bool) {
	now, _ := s.service.Status(s.stopping) // a backend that is no cluster has no ID
	return now.ClusterID, now.ClusterID != "" && !now.AwaitsBackup
}

// upgradeResponse returns the response that starts a stream. It names the cluster, so that a new
// client can compare its endpoints without opening sessions.
func (s *Server) upgradeResponse() string {
	head := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + streamProtocol + "\r\n"
	if id, settled := s.clusterID(); settled {
		head += headerCluster + ": " + id + "\r\n"
	}
	if s.leads() {
		head += headerLeader + ": true\r\n"
	}
	return head + "\r\n"
}
