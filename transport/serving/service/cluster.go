package service

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// ErrWrongCluster means that the client belongs to another cluster. Nothing was done.
var ErrWrongCluster = errors.New("the endpoints belong to different clusters, which would grant the same locks")

// FleetLabel returns what clients compare to recognize a fleet's next cluster. It is valid in an
// HTTP header, and not empty even if the name is.
func FleetLabel(name string) string { return strconv.QuoteToASCII(name) }

// CheckCluster returns nil if this node may serve a client of the cluster with this ID: it is this
// cluster, or a lost one whose backup was restored here, or "" because the client has no cluster
// yet. Otherwise the error is ErrWrongCluster, or ErrUnavailable if the node cannot tell yet.
func (s *Service) CheckCluster(ctx context.Context, id string) error {
	//fault:node-serves-another-cluster true
	if id == "" {
		return nil
	}
	if own := s.clusterID.Load(); own != nil && *own == id { // the status costs more than most requests
		return nil
	}
	notReady := s.Health() // first, because only a ready node is sure to have applied a restore
	now, err := s.Status(ctx)
	switch {
	case err != nil && !errors.Is(err, backend.ErrUnsupported):
		return err
	case id == now.ClusterID:
		s.clusterID.Store(new(now.ClusterID))
		return nil
	case slices.Contains(now.Predecessors, id):
		return nil
	case notReady != nil:
		return fmt.Errorf("%w: this node is not in cluster %.64q, or not yet: %s", backend.ErrUnavailable, id,
			notReady.Error())
	}
	return fmt.Errorf("%w: the client uses %.64q, and this node is in %q. Use one cluster's endpoints; "+
		"if this one replaces a lost cluster without its backup, restart the client", ErrWrongCluster, id, now.ClusterID)
}
