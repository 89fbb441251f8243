package api

import (
	"strconv"
)

// Each kind of number has its own type, so that they cannot be confused.
type (
	// Index is the index of an entry in the log.
	Index uint64
	// Term is the term of the leader that proposed an entry.
	Term uint64
	// Instant is machine time: nanoseconds counted since the first entry. It is unrelated to
	// wall-clock time.
	Instant int64
	// Duration is a span of machine time in nanoseconds.
	Duration int64
	// Level is a feature level. See LevelFirst.
	Level uint32
	// SessionID identifies a session. The state machine assigns it and never reuses it. 0 is
	// ReservedSession.
	SessionID uint64
	// Seq numbers the commands of a session, from 1.
	Seq uint64
	// EventID numbers the events of a session, from 1.
	EventID uint64
	// GrantID identifies a successful acquire, across all names and sessions.
	GrantID uint64
	// WaiterID numbers the waiters for all names in arrival order.
	WaiterID uint64
	// Permits counts the permits of a semaphore.
	Permits uint32
)

// SeqMax is the highest seq. A client chooses its own seqs, and this limit keeps them from wrapping
// around to 0. A command with a higher one is rejected and does not affect its session.
const SeqMax Seq = 1 << 62

// Valid reports whether a command can have this seq.
func (q Seq) Valid() bool { return q > 0 && q <= SeqMax }

// ReservedSession holds the grants of sessionless clients, each with its own deadline. It never
// expires, cannot send commands, and gets no events.
const ReservedSession SessionID = 0

// Units of Duration.
const (
	Millisecond Duration = 1_000_000
	Second               = 1000 * Millisecond
	Hour                 = 3600 * Second
)

// Forever is a wait without a timeout.
const Forever Duration = -1

// Add returns i+d, saturating at the maximum Instant.
func (i Instant) Add(d Duration) Instant {
	if sum := i + Instant(d); sum >= i || d < 0 {
		return sum
	}
	return InstantMax
}

// InstantMax is never reached.
const InstantMax = Instant(1<<63 - 1)

// Sub returns the duration i-j.
func (i Instant) Sub(j Instant) Duration { return Duration(i - j) }

// Token is a fencing token. Tokens always increase, across all names and kinds, and are positive as
// an int64.
type Token uint64

const (
	// TokenExact is the last token up to which a float64 represents all exactly. Lua and JavaScript
	// must read higher ones as strings.
	TokenExact Token = 1 << 53
	// FloorLimit is the highest Command.Floor. It leaves half of all tokens.
	FloorLimit Token = 1 << 62
)

// String returns the decimal form. JSON uses it too, since tokens can exceed TokenExact.
func (t Token) String() string { return strconv.FormatUint(uint64(t), 10) }

func (id SessionID) String() string { return strconv.FormatUint(uint64(id), 10) }
func (id GrantID) String() string   { return strconv.FormatUint(uint64(id), 10) }
