package placement

import (
	"cmp"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A Move is the latest attempt to transfer leadership. Every voter passes on the latest that it
// knows, so the backoff survives both the transfer and the loss of any voter. The zero value means
// that there was none.
type Move struct {
	Number uint32        `json:"number"` // counts the moves
	Reason Reason        `json:"reason"`
	From   string        `json:"from"`
	Age    time.Duration `json:"age_ns"` // at most Memory
	// Strikes is how many recent moves did not last. Each doubles the backoff.
	Strikes int `json:"strikes,omitempty"`
	// Stalls is how many leaders in a row have made way, if the reason is Stalled.
	Stalls int `json:"stalls,omitempty"`
}

// A Reason says why leadership moved, or that it did not.
type Reason string

// The reasons.
const (
	Faster         Reason = "faster"          // commits take less time under the successor
	Undone         Reason = "undone"          // the same, but the previous move was expected to achieve that
	UndoneUrgently Reason = "undone urgently" // the same, by urgentGain
	Preferred      Reason = "preferred"       // the successor has a higher priority
	Requested      Reason = "requested"       // by an operator, or because the leader stops
	Stalled        Reason = "stalled"         // the leader made way, because entries or commands were stuck
	Failed         Reason = "failed"          // the successor did not take over
)

func (r Reason) undoes() bool { return r == Undone || r == UndoneUrgently }

const (
	// trial is how long a new leader must remain the best for its move to have helped.
	trial = 5 * time.Minute
	// Respite is how long a voter that was asked to give up its leadership has no priority, and is
	// the last choice as a successor, unless it restarts.
	Respite = 10 * time.Minute

	// The backoff doubles from backoffMin, or from urgentBackoffMin if commits would be faster by
	// urgentGain. Leases are then at risk.
	backoffMin       = time.Minute
	urgentBackoffMin = time.Second
	backoffMax       = time.Hour
	urgentGain       = 300 * time.Millisecond
	// strikesMax takes both to backoffMax.
	strikesMax = 13

	// stallTrial is how long a leader must work for its predecessor's stall to count as cured. It
	// covers an election, and the clients' resending of the command that was stuck.
	stallTrial = 15 * time.Second
	// stallsMax takes a leader's patience from seconds to several minutes.
	stallsMax = 8

	// Memory is how long the strikes last without another move.
	Memory = 2 * backoffMax

	// reasonSizeMax leaves room for the reasons of later builds.
	reasonSizeMax = 32
)

// Valid reports whether a move from the network is within its bounds.
func (m Move) Valid() bool {
	return (m.From == "" || member.ValidID(m.From) == nil) && len(m.Reason) <= reasonSizeMax &&
		m.Age >= 0 && m.Age <= Memory && m.Strikes >= 0 && m.Strikes <= strikesMax &&
		m.Stalls >= 0 && m.Stalls <= stallsMax
}

// Supersedes reports whether m is later than other. All voters order two moves alike.
func (m Move) Supersedes(other Move) bool {
	return cmp.Or(cmp.Compare(m.Number, other.Number), cmp.Compare(m.From, other.From)) > 0
}

// After returns m as it is d later.
func (m Move) After(d time.Duration) Move {
	m.Age = min(m.Age+d, Memory)
	return m
}

// Next returns the move that follows m, away from the given leader.
func (m Move) Next(why Reason, from string) Move {
	next := Move{Number: m.Number + 1, Reason: why, From: from}
	if m.Age < Memory {
		next.Strikes = m.Strikes
	}
	// A preferred voter that keeps losing its leadership must wait longer each time.
	if why.undoes() || why == Failed || why == Preferred {
		next.Strikes = min(next.Strikes+1, strikesMax)
	}
	return next
}

// StallsBefore returns how many leaders in a row had made way, to no avail, before a stall that
// has lasted this long. Each doubles the leader's patience: the cluster might be slow everywhere.
func (m Move) StallsBefore(lasted time.Duration) int {
	//fault:stalls-elect-in-circles true
	if m.Age-lasted >= stallTrial {
		return 0
	}
	return m.Stalls
}

// NextStall is Next for a leader that makes way after a stall.
func (m Move) NextStall(from string, lasted time.Duration) Move {
	next := m.Next(Stalled, from)
	next.Stalls = min(m.StallsBefore(lasted)+1, stallsMax)
	return next
}

// onTrial reports whether the need for another move would show that m did not help.
func (m Move) onTrial() bool { return m.Reason == Faster && m.Age < trial }

// backsOff reports whether it is too early for a move that would shorten commits by gain.
func (m Move) backsOff(why Reason, gain time.Duration) bool {
	if m.Strikes == 0 || why != Preferred && !m.Reason.undoes() && m.Reason != Failed {
		return false
	}
	if gain >= urgentGain && m.Reason == Undone { // what was futile was a milder problem
		return false
	}
	first := backoffMin
	if gain >= urgentGain || m.Reason == Failed {
		first = urgentBackoffMin
	}
	longest := backoffMax
	if gain >= urgentGain && m.Reason == Failed { // a refusal does not show that moving is futile
		longest = backoffMin
	}
	return m.Age < min(first<<(m.Strikes-1), longest)
}
