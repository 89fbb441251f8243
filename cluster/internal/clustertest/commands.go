package clustertest

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// Release returns a command that the leader proposes immediately.
func Release(session api.SessionID, seq api.Seq) *api.Command {
	return &api.Command{Op: api.OpRelease, Session: session, Seq: seq, Grant: api.GrantID(seq)}
}

// Renewal returns a command that the leader delays in order to batch it.
func Renewal(session api.SessionID, seq api.Seq) *api.Command {
	return &api.Command{Op: api.OpRenew, Session: session, Seq: seq}
}

// Clock returns a clock that starts at zero now. In a synctest bubble it uses the bubble's time.
func Clock() func() time.Duration {
	begun := time.Now()
	return func() time.Duration { return time.Since(begun) }
}
