package checker

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A parkingService has one read-write lock whose grants change hands, and shares no code with the
// model. Each grant has a session of its own, with the same number.
type parkingService struct {
	rng     *rand.Rand
	holds   []*parkingHold
	granted []parkingHold // as they began
	tickets []parkingTicket
}

type parkingTicket struct {
	stage, key uint64
	handoffs   int
	mode       history.Mode
}

type parkingHold struct {
	parkingTicket        // the oldest valid one; only the mode before a detach
	grant         uint64 // 0 while it is parked
	token         uint64
	deadline      int64
	finished      bool
}

func specsOf(mode history.Mode) []history.LockSpec {
	return []history.LockSpec{{Name: "x", Mode: mode}}
}

// execute returns operation n, which takes effect at the time 10n.
func (s *parkingService) execute(n uint64) history.Op {
	now := 10 * int64(n)
	s.holds = slices.DeleteFunc(s.holds, func(h *parkingHold) bool { return h.grant == 0 && now >= h.deadline })
	o := history.Op{
		ID: int(n), Client: int(n), Session: n, Status: history.OK,
		Call: now - s.rng.Int64N(20), Return: now + s.rng.Int64N(20), At: &history.Position{Index: n},
	}
	switch kind := s.rng.IntN(12); {
	case kind < 2 || len(s.granted) == 0:
		s.acquire(&o, n)
	case kind < 7 && len(s.tickets) > 0:
		s.present(&o, n, kind == 6)
	case kind == 7:
		o.Kind, o.Name, o.Session = history.Inspect, "x", 0
		for _, h := range s.holds {
			seen := history.Holder{Session: h.grant, Mode: h.mode, Token: h.token}
			if h.grant == 0 {
				seen.Stage = h.key
			}
			o.Holders = append(o.Holders, seen)
		}
	default:
		s.end(&o, n, kind == 8)
	}
	if s.rng.IntN(8) == 0 {
		o.Status, o.Code, o.Return, o.At, o.Tokens, o.Holders = history.Unknown, "", 0, nil, nil, nil
	}
	return o
}

func (s *parkingService) acquire(o *history.Op, n uint64) {
	mode := []history.Mode{history.Exclusive, history.Shared}[s.rng.IntN(2)]
	o.Kind, o.Wants, o.Grant = history.Acquire, specsOf(mode), n
	if len(s.holds) > 0 && (mode == history.Exclusive || s.holds[0].mode == history.Exclusive) {
		o.Status, o.Code = history.Fail, history.Busy
		return
	}
	h := &parkingHold{parkingTicket: parkingTicket{mode: mode}, grant: n, token: n}
	s.holds, s.granted, o.Tokens = append(s.holds, h), append(s.granted, *h), []uint64{n}
}

// present resumes or finishes one of the last two tickets.
func (s *parkingService) present(o *history.Op, n uint64, finishes bool) {
	t := s.tickets[max(0, len(s.tickets)-1-s.rng.IntN(2))]
	o.Kind, o.Wants, o.Stage, o.Grant = history.Acquire, specsOf(t.mode), t.stage, n
	if finishes {
		o.Kind, o.Grant = history.Finish, 0
	}
	at := slices.IndexFunc(s.holds, func(h *parkingHold) bool { return h.key == t.key && h.handoffs <= t.handoffs })
	if at < 0 {
		o.Status, o.Code = history.Fail, history.NotHeld
		return
	}
	switch h := s.holds[at]; {
	case finishes && h.grant == 0:
		s.holds = slices.Delete(s.holds, at, at+1)
	case finishes:
		h.finished = true
	case h.grant != 0:
		o.Status, o.Code = history.Fail, history.Busy
	default:
		h.parkingTicket, h.grant, h.token = t, n, n
		s.granted, o.Tokens = append(s.granted, *h), []uint64{n}
	}
}

// end releases or detaches one of the last two grants.
func (s *parkingService) end(o *history.Op, n uint64, releases bool) {
	g := s.granted[max(0, len(s.granted)-1-s.rng.IntN(4)/3)]
	o.Session, o.Grant = g.grant, g.grant
	next := parkingTicket{stage: n, key: n, mode: g.mode}
	if releases {
		o.Kind, o.Frees = history.Release, g.key != 0 && s.rng.IntN(2) == 0
	} else {
		o.Kind, o.Parks, o.Stage, o.MaxHold = history.Detach, true, n, 10+s.rng.Int64N(100)
		if g.key != 0 && s.rng.IntN(4) > 0 {
			o.Follows, next.key, next.handoffs = g.stage, g.key, g.handoffs+1
		}
	}
	at := slices.IndexFunc(s.holds, func(h *parkingHold) bool { return h.grant == g.grant })
	if at < 0 {
		o.Status, o.Code = history.Fail, history.NotHeld
		return
	}
	h := s.holds[at]
	if releases && (o.Frees || h.key == 0 || h.finished) {
		s.holds = slices.Delete(s.holds, at, at+1)
		return
	}
	if !releases {
		if o.Follows == 0 || h.finished {
			h.parkingTicket = next
		}
		h.deadline, h.finished, s.tickets = 10*int64(n)+o.MaxHold, false, append(s.tickets, next)
	}
	h.grant, h.token = 0, n
}

func TestRandomParkedGrants(t *testing.T) {
	testRandomService(t, 150, func(rng *rand.Rand) func(uint64) history.Op { return (&parkingService{rng: rng}).execute })
}
