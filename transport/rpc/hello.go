package rpc

import (
	"context"
	"errors"

	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// watchLeader starts a goroutine that notifies streams of leader changes until the server is
// closed.
func (s *Server) watchLeader() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watching || s.ctx.Err() != nil {
		return
	}
	s.watching = true
	s.work.Go(func() {
		for {
			changed := s.service.LeaderChanges()
			s.refreshStatus(s.ctx)
			if !s.awaitRefresh(changed) {
				return
			}
		}
	})
}

// awaitRefresh waits until the leader changes, or until the next poll at which there are streams to
// notify. It returns false if the server is closed.
func (s *Server) awaitRefresh(changed <-chan struct{}) bool {
	for wait.For(s.ctx, changed, wait.Tick(statusInterval)) {
		select {
		case <-changed:
			return true
		default:
		}
		s.mu.Lock()
		due := len(s.streams) > 0 || changed == nil
		if !due {
			s.changed = nil // the next stream must not get the cached hello
		}
		s.mu.Unlock()
		if due {
			return true
		}
	}
	return false
}

// refreshForStream is refreshStatus for a new stream, whose first hello must name the current
// leader. The cached hello does, unless that has just changed. Rereading the status would
// cost more than the rest of the stream's setup.
func (s *Server) refreshForStream(ctx context.Context) {
	s.mu.Lock()
	changed := s.changed
	s.mu.Unlock()
	select {
	case <-changed:
	default:
		if changed != nil {
			return
		}
	}
	s.refreshStatus(ctx)
}

// refreshStatus reads the cluster status and notifies every stream if it has changed.
func (s *Server) refreshStatus(ctx context.Context) {
	changed := s.service.LeaderChanges()
	now, err := s.service.Status(ctx)
	if errors.Is(err, backend.ErrUnsupported) {
		return // clients learn of no leader and stay with this node
	}
	if err != nil {
		now = admin.Status{} // the leader is unknown; the node and cluster IDs are restored below
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = changed
	h := helloOf(now)
	h.Fleet = s.service.Fleet
	if err != nil {
		h.Node, h.ClusterId = s.hello.GetNode(), s.hello.GetClusterId()
		h.Predecessors, h.AwaitsBackup = s.hello.GetPredecessors(), s.hello.GetAwaitsBackup()
		h.InGracePeriod = s.hello.GetInGracePeriod()
	}
	if !s.draining {
		serving := grpc_health_v1.HealthCheckResponse_NOT_SERVING
		if h.GetLeader() != "" {
			serving = grpc_health_v1.HealthCheckResponse_SERVING
		}
		s.health.SetServingStatus("", serving)
		s.health.SetServingStatus(lockdv1.Lockd_ServiceDesc.ServiceName, serving)
	}
	h.Draining = s.draining || service.IsSpare(now) || service.RoleOf(now) == service.RoleDraining
	if !proto.Equal(h, s.hello) {
		s.broadcast(h)
	}
}

// broadcast sends a new hello on every stream.
func (s *Server) broadcast(h *lockdv1.Hello) {
	s.hello = h
	for st := range s.streams {
		st.sendHello(h)
	}
}

// helloOf returns the Hello for a cluster status.
func helloOf(s admin.Status) *lockdv1.Hello {
	if service.MightBeCopy(s) {
		return &lockdv1.Hello{Node: s.Node, Obstacle: service.ObstacleOf(s)}
	}
	h := &lockdv1.Hello{
		ClusterId: s.ClusterID, Node: s.Node, Leader: s.Leader, Predecessors: s.Predecessors, AwaitsBackup: s.AwaitsBackup,
		InGracePeriod: s.GraceMS > 0, Spare: service.RoleOf(s) == service.RoleSpare, Obstacle: service.ObstacleOf(s),
	}
	for _, n := range s.Nodes {
		if n.Address == "" {
			continue
		}
		h.Addresses = append(h.Addresses, n.Address)
		if n.ID == s.Leader && s.Leader != "" {
			h.LeaderAddress = n.Address
		}
	}
	return h
}
