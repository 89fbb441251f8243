package web

import (
	"errors"
	"sync"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A node reports its role when it accepts a stream, and whenever that changes. It names no other
// node's address, because a client might know the nodes only through proxies.

// headerRole is in the response to an upgrade.
const headerRole = "Lockd-Role"

// A streamSet is the server's session streams, which the HTTP server does not track.
type streamSet struct {
	handlers sync.WaitGroup // of the streams, and watchRole

	mu       sync.Mutex // guards the fields below; locked before a stream's mu
	all      map[*sessionStream]struct{}
	watching bool // watchRole is running
}

// standing returns this node's role, and the ID of its cluster if a new client can rely on it.
func (s *Server) standing() (role service.Role, cluster string) {
	now, err := s.service.Status(s.stopping)
	switch {
	case s.stopping.Err() != nil:
		role = service.RoleDraining
	case errors.Is(err, backend.ErrUnsupported):
		role = service.RoleLeader
	default:
		role = service.RoleOf(now)
	}
	if now.AwaitsBackup || service.MightBeCopy(now) {
		return role, ""
	}
	return role, now.ClusterID
}

// followRole notifies a stream of changes of the role, until the returned function is called.
func (s *Server) followRole(st *sessionStream) (stop func()) {
	set := &s.streams
	set.mu.Lock()
	defer set.mu.Unlock()
	set.all[st] = struct{}{}
	if !set.watching {
		set.watching = true
		set.handlers.Go(s.watchRole)
	}
	return func() {
		set.mu.Lock()
		defer set.mu.Unlock()
		delete(set.all, st)
	}
}

// watchRole runs for as long as there are streams, and until it has announced a shutdown.
func (s *Server) watchRole() {
	defer s.service.Panics.Contain(protocolName, s.streams.endAll)
	for {
		last := s.stopping.Err() != nil
		changed := s.service.LeaderChanges()
		role, _ := s.standing()
		if !s.streams.announce(role) || last {
			return
		}
		wait.For(s.stopping, changed, wait.Tick(roleInterval))
	}
}

// announce passes the role to every stream, and reports whether there is any.
func (set *streamSet) announce(role service.Role) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	for st := range set.all {
		st.setRole(role)
	}
	set.watching = len(set.all) > 0
	return set.watching
}

// endAll ends the streams that watchRole has failed. Their clients reconnect.
func (set *streamSet) endAll() {
	set.mu.Lock()
	defer set.mu.Unlock()
	for st := range set.all {
		st.end()
	}
	set.watching = false
}

// setRole records the node's role. The writer sends a change ahead of the queued messages.
func (st *sessionStream) setRole(role service.Role) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.role != role {
		st.role = role
		wait.Wake(st.wake)
	}
}
