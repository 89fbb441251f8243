package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// Several nodes can keep writing the same name, each for its own clients. A write takes effect only
// if its hold is unchanged since the node read it, so the node closest to the leader would always
// win. A node that loses therefore asks for a reservation (Command.Reserve), which gives it the
// next write to the name. The earliest reservation wins. A reservation is not a hold, and does not
// block acquires.

// ReservationTime is how long an unused reservation lasts. A node needs a few milliseconds to
// reread the hold and write it.
const ReservationTime = 250 * api.Millisecond

// A reservation is a session's right to the next write of a name.
type reservation struct {
	session api.SessionID
	name    string
	until   api.Instant
}

// writesName reports whether a command writes a name or has a condition on it.
func writesName(c *api.Command, name string) bool {
	return slices.ContainsFunc(c.Writes, func(w api.Write) bool { return w.Kind.HasKey() && w.Name == name })
}

// reservedForOther returns one of the command's names that another session may write first, or "".
// Only the earliest matching reservation counts, so two sessions that want the same two names
// cannot block each other.
func (s *State) reservedForOther(c *api.Command) string {
	for i := range s.reservations {
		if r := &s.reservations[i]; r.until > s.now && writesName(c, r.name) {
			if r.session == c.Session {
				break
			}
			return r.name
		}
	}
	return ""
}

// reserve adds a reservation for a name, or renews it without changing its position.
func (s *State) reserve(session api.SessionID, name string) {
	all, found := make([]reservation, 0, len(s.reservations)+1), false
	for _, r := range s.reservations {
		if r.session == session && r.name == name {
			r.until, found = s.now.Add(ReservationTime), true
		}
		if r.until > s.now {
			all = append(all, r)
		}
	}
	if !found && len(all) < ReservationsMax {
		all = append(all, reservation{session, strings.Clone(name), s.now.Add(ReservationTime)}) // do not pin the entry
	}
	s.reservations = all
}

// endReservations removes the reservations that a command has used.
func (s *State) endReservations(c *api.Command) {
	if len(s.reservations) > 0 {
		s.reservations = slices.DeleteFunc(slices.Clone(s.reservations), func(r reservation) bool {
			return r.until <= s.now || r.session == c.Session && writesName(c, r.name)
		})
	}
}

func codeReservations(x *codec.Coder[[]byte], all *[]reservation) {
	for i := range codec.Length(x, all, ReservationsMax) {
		r := &(*all)[i]
		codec.Number(x, &r.session)
		x.Text(&r.name, api.NameSizeMax)
		codec.Number(x, &r.until)
	}
}
