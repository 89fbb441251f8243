package forward

import (
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm/api"
)

// The leader tracks which nodes are alive, meaning that they pinged it within one heartbeat
// timeout, and how far they have applied the log. Each pong lists the live nodes, so followers know
// them too.

// forgetAfter is how many heartbeat timeouts a node may be silent before it is forgotten.
const forgetAfter = 1000

// A contact records the last contact with another node.
type contact struct {
	at      time.Duration
	applied api.Index

	progress progress
}

// noteContact records that a node is alive.
func (f *Server) noteContact(who member.Ref) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.contacts[who]
	c.at = f.Now()
	f.contacts[who] = c
}

// notePing records a node's applied index.
func (f *Server) notePing(who member.Ref, applied api.Index) {
	own := f.Machine.AppliedIndex()
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.contacts[who]
	c.at = f.Now()
	c.applied = applied
	c.progress.note(applied, mark{own, c.at}, f.HeartbeatTimeout+pingMax)
	f.contacts[who] = c
}

// LastContact returns when a node last sent a frame, or 0.
func (f *Server) LastContact(who member.Ref) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.contacts[who].at
}

// Applied returns each live node's applied index, by ID.
func (f *Server) Applied() map[string]api.Index {
	all := make(map[string]api.Index)
	f.eachAlive(func(id string, c contact) { all[id] = c.applied })
	return all
}

func (f *Server) eachAlive(do func(id string, c contact)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.Now()
	for who, s := range f.contacts {
		if now-s.at > forgetAfter*f.HeartbeatTimeout {
			delete(f.contacts, who)
		} else if now-s.at <= f.HeartbeatTimeout && f.Members.IsMember(who) {
			do(who.ID, s)
		}
	}
}

// Alive returns the IDs of the nodes that were in contact within one heartbeat timeout.
func (f *Server) Alive() []string { return slices.Sorted(maps.Keys(f.Applied())) }

var errPong = errors.New("malformed pong")

// A pong is the response to a ping.
type pong struct {
	reading  clock.Reading // zero if the sender is not the leader
	majority api.WallTime  // see ServerOptions.MajorityClock
	alive    []string      // node IDs
}

// appendPong encodes the body of a pong.
func appendPong(dst []byte, p pong) []byte {
	dst = appendNumbers(dst, uint64(p.reading.Index), uint64(p.reading.Time), uint64(p.majority))
	for _, id := range p.alive {
		dst = append(dst, byte(len(id))) // at most transport.MemberSizeMax
		dst = append(dst, id...)
	}
	return dst
}

// decodePong decodes the body of a pong.
func decodePong(body []byte) (pong, error) {
	var index, at, majority uint64
	body, ok := takeNumbers(body, &index, &at, &majority)
	if !ok || max(at, majority) > math.MaxInt64 {
		return pong{}, errPong
	}
	p := pong{reading: clock.Reading{Index: api.Index(index), Time: api.Instant(at)}, majority: api.WallTime(majority)}
	for len(body) > 0 {
		n := int(body[0])
		if n == 0 || n > len(body)-1 || len(p.alive) >= member.Max {
			return pong{}, errPong
		}
		p.alive = append(p.alive, string(body[1:1+n]))
		body = body[1+n:]
	}
	return p, nil
}
