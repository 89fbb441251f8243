package web

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// These headers are in the response to an upgrade.
const (
	headerRole     = "Lockd-Role"
	headerMembers  = "Lockd-Members"
	headerObstacle = "Lockd-Obstacle"
)

// A standing is what a node reports when it accepts a stream, and whenever that changes. One
// goroutine polls it for all streams, which share its strings.
type standing struct {
	role     service.Role
	obstacle string // why nothing is granted through the node, or ""
	cluster  string // empty unless a new client can rely on it
	members  string // that cluster's addresses, separated by commas
}

// setHeaders reports the standing in the response to an upgrade.
func (now standing) setHeaders(h http.Header) {
	h.Set(headerRole, string(now.role))
	if now.cluster != "" {
		h.Set(headerCluster, now.cluster)
	}
	if now.members != "" {
		h.Set(headerMembers, now.members)
	}
	if now.obstacle != "" {
		h.Set(headerObstacle, now.obstacle)
	}
}

// changesSince returns the events for a client that knows an earlier standing. The role comes
// last, because it can make the client leave.
func (now standing) changesSince(known standing) (events []streamMessage) {
	if now.members != "" && (now.members != known.members || now.cluster != known.cluster) {
		events = append(events,
			streamMessage{Event: "members", Cluster: now.cluster, Members: strings.Split(now.members, ",")})
	}
	if now.obstacle != known.obstacle {
		events = append(events, streamMessage{Event: "obstacle", Error: now.obstacle})
	}
	if now.role != known.role {
		events = append(events, streamMessage{Event: "role", Role: now.role})
	}
	return events
}

// refusal returns why the node serves no session at all, or nil.
func (now standing) refusal() error {
	if now.role != service.RoleSpare {
		return nil
	}
	member, _, _ := strings.Cut(now.members, ",")
	return noLogError(member)
}

// joinMembers lists the first addresses that fit. They are sorted, so that a moved vote does not
// count as a change.
func joinMembers(addresses []string) string {
	count, size := 0, 0
	for _, address := range addresses[:min(len(addresses), membersMax)] {
		if size += len(address) + 1; size <= membersSizeMax {
			count++
		}
	}
	return strings.Join(slices.Sorted(slices.Values(addresses[:count])), ",")
}

// A streamSet is the server's session streams, which the HTTP server does not track.
type streamSet struct {
	handlers sync.WaitGroup // of the streams, and watchStanding

	mu       sync.Mutex // guards the fields below; locked before a stream's mu
	all      map[*sessionStream]struct{}
	watching bool // watchStanding is running
}

func (s *Server) standing() standing {
	now, err := s.service.Status(s.stopping)
	role := service.RoleOf(now)
	switch {
	case s.stopping.Err() != nil && role != service.RoleSpare:
		role = service.RoleDraining
	case errors.Is(err, backend.ErrUnsupported):
		role = service.RoleLeader
	}
	if now.AwaitsBackup || service.MightBeCopy(now) {
		return standing{role: role, obstacle: service.ObstacleOf(now)}
	}
	return standing{role, service.ObstacleOf(now), now.ClusterID, joinMembers(service.MembersOf(now))}
}

// followStanding notifies a stream of changes, until the returned function is called.
func (s *Server) followStanding(st *sessionStream) (stop func()) {
	set := &s.streams
	set.mu.Lock()
	defer set.mu.Unlock()
	set.all[st] = struct{}{}
	if !set.watching {
		set.watching = true
		set.handlers.Go(s.watchStanding)
	}
	return func() {
		set.mu.Lock()
		defer set.mu.Unlock()
		delete(set.all, st)
	}
}

// watchStanding runs for as long as there are streams, and until it has announced a shutdown.
func (s *Server) watchStanding() {
	defer s.service.Panics.Contain(protocolName, s.streams.endAll)
	for {
		last := s.stopping.Err() != nil
		changed := s.service.LeaderChanges()
		if !s.streams.announce(s.standing()) || last {
			return
		}
		wait.For(s.stopping, changed, wait.Tick(standingInterval))
	}
}

// announce passes the standing to every stream, and reports whether there is any.
func (set *streamSet) announce(now standing) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	for st := range set.all {
		st.setStanding(now)
	}
	set.watching = len(set.all) > 0
	return set.watching
}

// endAll ends the streams that watchStanding has failed. Their clients reconnect.
func (set *streamSet) endAll() {
	set.mu.Lock()
	defer set.mu.Unlock()
	for st := range set.all {
		st.end()
	}
	set.watching = false
}

// setStanding records the node's standing. The writer sends a change ahead of the queued messages.
func (st *sessionStream) setStanding(now standing) {
	st.mu.Lock()
	changed := st.standing != now
	st.standing = now
	st.mu.Unlock()
	if !changed {
		return
	}
	wait.Wake(st.wake)
	if err := now.refusal(); err != nil { // its open has waited for the fleet to form
		st.fail(err)
	}
}
