package spec

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// unit is the unit of time in the models of a client.
const unit = 10 * time.Millisecond

func units(n int) time.Duration { return time.Duration(n) * unit }

// A service is the state machine under one leader, and the clock of a client, for the models of a
// client.
type service struct {
	t     *testing.T
	fsm   *fsm.State
	clock clock.Clock
	host  time.Duration // the leader's time
	local time.Duration // the client's

	commands  uint64      // makes nonces and sequence numbers unique
	lastEvent api.EventID // of the client's session
}

func newService(t *testing.T) *service {
	s := &service{t: t, local: time.Hour}
	s.reset()
	return s
}

// reset replaces the cluster with an empty one.
func (s *service) reset() {
	s.fsm = fsm.New()
	s.clock = clock.Start(clock.Takeover{Term: 1}, clock.Reading{}, s.host, time.Second)
}

// tick advances the client's clock and the leader's, and expires what is due.
func (s *service) tick(client, machine int) {
	s.local += units(client)
	for end := s.host + units(machine); s.host < end; s.host += clock.Interval {
		s.clock.Advance(s.host + clock.Interval)
	}
	s.apply()
}

// left returns the time until a local deadline, in units, or 0 if it has passed.
func (s *service) left(deadline time.Duration) float64 {
	return float64(max(deadline-s.local, 0)) / float64(unit)
}

// apply commits an entry, and returns the response to its last command, or zero if there is none.
func (s *service) apply(commands ...api.Command) (response api.Result) {
	entry := fsm.Entry{Term: s.clock.Term(), Now: s.clock.Advance(s.host), Commands: commands}
	for _, o := range s.fsm.Apply(s.fsm.Applied()+1, entry.Term, &entry) {
		if o.Kind == api.OutcomeResponse {
			response = o.Result
		}
		s.lastEvent = max(s.lastEvent, o.Event)
	}
	require.NoError(s.t, s.fsm.Check())
	return response
}

// number makes a command a new one.
func (s *service) number(c api.Command) api.Command {
	s.commands++
	if c.Session == 0 {
		c.Nonce = api.Nonce{Hi: 1, Lo: s.commands}
	} else {
		c.Seq = api.Seq(s.commands)
	}
	return c
}

func (s *service) do(c api.Command) api.Result { return s.apply(s.number(c)) }

func (s *service) open(ttl time.Duration) api.Result {
	return s.do(api.Command{Op: api.OpOpen, TTL: api.Duration(ttl), Secret: api.Secret{1}})
}

func acquire(session api.SessionID, name string) api.Command {
	return api.Command{
		Op: api.OpAcquire, Session: session, Owner: "owner",
		Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
	}
}

// holds reports whether a session holds a lock.
func (s *service) holds(session api.SessionID, name string) bool {
	holders := s.fsm.View().Lock(name).Holders
	return slices.ContainsFunc(holders, func(h api.HolderView) bool { return h.Session == session })
}

// A renewal is an OpRenew in flight.
type renewal struct {
	command  api.Command
	sent     time.Duration
	response api.Result
}

func (s *service) send(session api.SessionID) renewal {
	return renewal{command: s.number(api.Command{Op: api.OpRenew, Session: session}), sent: s.local}
}
