package agent

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/session"
)

// Write writes keys for a client of Redis with this identity: see fsm.Write. The status is StatusBusy, and nothing was done, if a key is not as the writes expect.
// They take effect at most once: if that cannot be told, because this agent's own session has ended meanwhile, the error is ErrUnknown.
//
// Unless expires is 0, they have no effect after that machine time (StatusLate). If ctx ends first, the error is ctx's and either ErrUnknown, and the
// agent continues unless the writes expire, or ErrUnavailable, and nothing was done.
func (a *Agent) Write(ctx context.Context, identity string, writes []fsm.Write, expires fsm.Instant) (fsm.Result, error) {
	return a.write(ctx, fsm.Command{Op: fsm.OpWrite, Writes: writes, Expires: expires, Identity: identity})
}

// WriteAgain is Write after a StatusBusy. If the status is StatusBusy once more, the next call for these keys comes before the writes of other agents. It must follow
// soon, even if there is nothing left to change: with a write that does nothing.
func (a *Agent) WriteAgain(ctx context.Context, identity string, writes []fsm.Write, expires fsm.Instant) (fsm.Result, error) {
	return a.write(ctx, fsm.Command{Op: fsm.OpWrite, Writes: writes, Expires: expires, Identity: identity, Reserve: true})
}

func (a *Agent) write(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	writes := c.Writes
	priority := session.Urgent
	for i := range writes {
		if writes[i].Kind == fsm.WritePut && writes[i].Token == 0 {
			priority = session.Ordinary
		}
	}
	r, err := a.do(ctx, c, priority)
	if err != nil {
		return r, fmt.Errorf("write %q: %w", writes[0].Name, err)
	}
	return r, nil
}

// isRepeatable tells whether a command may be executed again with another session. A key that was written is not as it was.
func isRepeatable(c *fsm.Command) bool {
	switch c.Op {
	case fsm.OpKeyspace:
		r, _ := fsm.DecodeKeyspaceRequest(c.Body)
		return r.Idempotent()
	case fsm.OpForce, fsm.OpStore:
		return false // by then, somebody else may hold the lock, or have stored another value
	}
	return true
}
