package agent

import (
	"context"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// Write writes keys for the Redis client with the given identity: see api.Write. If a key does not
// match what the writes expect, the status is StatusBusy and nothing is written. The writes take
// effect at most once, and not after machine time expires, if nonzero (StatusLate). The errors are
// as for Keyspace.
func (a *Agent) Write(
	ctx context.Context, identity string, writes []api.Write, expires api.Instant,
) (api.Result, error) {
	return a.write(ctx, api.Command{Op: api.OpWrite, Writes: writes, Expires: expires, Identity: identity})
}

// WriteAgain retries a Write that got StatusBusy. If it gets StatusBusy again, the next call for
// these keys has priority over other agents' writes. That call must follow soon; if nothing is left
// to change, send a no-op write.
func (a *Agent) WriteAgain(
	ctx context.Context, identity string, writes []api.Write, expires api.Instant,
) (api.Result, error) {
	return a.write(ctx, api.Command{Op: api.OpWrite, Writes: writes, Expires: expires, Identity: identity, Reserve: true})
}

func (a *Agent) write(ctx context.Context, c api.Command) (api.Result, error) {
	r, err := a.do(ctx, c, priorityOfWrites(c.Writes))
	if err != nil {
		return r, fmt.Errorf("write %q: %w", c.Writes[0].Name, err)
	}
	return r, nil
}

// priorityOfWrites returns Ordinary for writes that only acquire. One client's release or renewal
// can share a command with others' acquires, and must not wait because of them.
func priorityOfWrites(writes []api.Write) session.Priority {
	priority := session.Urgent
	for i := range writes {
		switch w := &writes[i]; {
		case w.Token != 0 && w.Kind != api.WriteNothing:
			return session.Urgent
		case w.Kind == api.WritePut:
			priority = session.Ordinary
		}
	}
	return priority
}

// isRepeatable reports whether a command can safely be executed again in another session.
func isRepeatable(c *api.Command) bool {
	switch c.Op {
	case api.OpWrite:
		// A token is never reused, but a key can be absent again, and a message has no condition.
		return !slices.ContainsFunc(c.Writes, func(w api.Write) bool {
			return w.Kind == api.WritePut && w.Token == 0 || w.Kind == api.WriteMessage
		})
	case api.OpKeyspace:
		r, _ := fsm.DecodeKeyspaceRequest(c.Body)
		return r.Idempotent()
	case api.OpForce, api.OpStore:
		return false // by then, another client might hold the lock or have stored a value
	default:
		return true
	}
}
