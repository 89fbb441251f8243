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
// next write to the command's names. It covers them all, or a command with many names could lose on
// another one each time. The earliest reservation wins.
//
// A reservation blocks only new values, which could defeat its node again and again. It is not a
// hold, so it blocks no acquire, and no command that only renews or releases.

// ReservationTime is how long a node has to use its reservation. It needs a few milliseconds to
// reread the hold and write it.
const ReservationTime = 250 * api.Millisecond

// A reservation is a session's right to the next write of some names.
type reservation struct {
	session api.SessionID
	names   []string // sorted; never modified
	until   api.Instant
}

// covers reports whether a reservation is in force for a name that a Write has.
func (s *State) covers(r *reservation, w *api.Write) bool {
	if r.until <= s.now || !w.Kind.HasKey() {
		return false
	}
	_, found := slices.BinarySearch(r.names, w.Name)
	return found
}

// isOwn reports whether a reservation belongs to a command's session, and covers one of its names.
func (s *State) isOwn(r *reservation, c *api.Command) bool {
	return r.session == c.Session && slices.ContainsFunc(c.Writes, func(w api.Write) bool { return s.covers(r, &w) })
}

// isReservedForOther reports whether another session may write first where the command sets a new
// value. Only reservations before the command's own count, so two sessions that want the same two
// names cannot block each other.
func (s *State) isReservedForOther(c *api.Command) bool {
	for i := range s.reservations {
		r := &s.reservations[i]
		if s.isOwn(r, c) {
			break
		}
		if slices.ContainsFunc(c.Writes, func(w api.Write) bool { return s.covers(r, &w) && s.setsNewValue(&w) }) {
			return true
		}
	}
	return false
}

// setsNewValue reports whether a Write would issue a token for a name as it is now.
func (s *State) setsNewValue(w *api.Write) bool {
	//fault:reservation-blocks-renewal false
	if w.Kind != api.WritePut {
		return false
	}
	g := s.valueHoldOf(w.Name)
	return g == nil || g.owner != w.Value || w.Chained
}

// reserve reserves a command's names. If its session has a reservation for one of them, the new one
// takes that position. It gets more time only if the command waits for another session: one that
// keeps losing in its turn, as it does to expiries, would block the other nodes indefinitely.
func (s *State) reserve(c *api.Command, waits bool) {
	next := reservation{session: c.Session, until: s.now.Add(ReservationTime)}
	for i := range c.Writes {
		if w := &c.Writes[i]; w.Kind.HasKey() && !w.Chained {
			next.names = append(next.names, strings.Clone(w.Name)) // do not pin the entry
		}
	}
	slices.Sort(next.names)
	all := slices.DeleteFunc(slices.Clone(s.reservations), func(r reservation) bool { return r.until <= s.now })
	if i := slices.IndexFunc(all, func(r reservation) bool { return s.isOwn(&r, c) }); i >= 0 {
		//fault:loser-keeps-its-reservation false
		if !waits {
			next.until = all[i].until
		}
		all[i] = next
	} else if len(all) < ReservationsMax {
		all = append(all, next)
	}
	s.reservations = all
}

// endReservations removes the reservations that a command has used.
func (s *State) endReservations(c *api.Command) {
	if len(s.reservations) > 0 {
		s.reservations = slices.DeleteFunc(slices.Clone(s.reservations), func(r reservation) bool {
			return r.until <= s.now || s.isOwn(&r, c)
		})
	}
}

func codeReservations(x *codec.Coder[[]byte], all *[]reservation) {
	for i := range codec.Length(x, all, ReservationsMax) {
		r := &(*all)[i]
		codec.Number(x, &r.session)
		for k := range codec.Length(x, &r.names, api.WritesMax) {
			x.Text(&r.names[k], api.NameSizeMax)
		}
		x.Check(slices.IsSorted(r.names))
		codec.Number(x, &r.until)
	}
}
