package clustertest

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// Release returns a command that the leader proposes immediately.
func Release(session fsm.SessionID, seq fsm.Seq) *fsm.Command {
	return &fsm.Command{Op: fsm.OpRelease, Session: session, Incarnation: 1, Seq: seq, Grant: fsm.GrantID(seq)}
}

// Renewal returns a command that the leader delays in order to batch it.
func Renewal(session fsm.SessionID, seq fsm.Seq) *fsm.Command {
	return &fsm.Command{Op: fsm.OpRenew, Session: session, Incarnation: 1, Seq: seq}
}

// Clock returns a clock that starts at zero now. In a synctest bubble it uses the bubble's time.
func Clock() func() time.Duration {
	begun := time.Now()
	return func() time.Duration { return time.Since(begun) }
}
