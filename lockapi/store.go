package lockapi

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// Stored is the value of a lock: see Grant.Store.
type Stored struct {
	Value string        // empty if there is none
	Token Token         // token of the hold that stored it
	Age   time.Duration // time since it was stored, or since the cluster was restored from a backup
}

// Store replaces the lock's value, such as a job's last checkpoint or a leader's address. The value
// outlives the grant, so the next holder can read it with Client.Load. It is at most 4 KiB of
// arbitrary bytes, and the empty string deletes it. Any client that can read the lock can read the
// value: do not store secrets. A grant of several locks returns ErrInvalid: use Client.StoreWithin.
//
// Only the exclusive holder can store, so a delayed Store never overwrites a later holder's value.
//
// The error is ErrLost or ErrNotHeld if the grant has ended, ErrConflict if it is not exclusive,
// and ErrLimit if the space for values is exhausted. It is ErrUnsupported without
// capability.Set.Values, or if a restart would lose the value: see StoreEphemeral. If it also
// matches ErrUnknown, the lock has either the old value or the new one. Values take effect in the
// order of the calls even then.
func (g *Grant) Store(ctx context.Context, value string) error {
	return g.wrapError("store the value of", g.state.Store(ctx, value, session.Durable))
}

// StoreEphemeral is Store for a value that may be lost, such as a hint that saves work. Unlike
// Store, it also works on local://, which forgets its values at a reboot, and in a fleet without a
// DataDir, which forgets them when all its replicas stop. Other services keep the value as usual.
func (g *Grant) StoreEphemeral(ctx context.Context, value string) error {
	return g.wrapError("store the value of", g.state.Store(ctx, value, session.Ephemeral))
}

// StoreWithin is Grant.Store for code that has no Grant, such as a function under Do. A grant in
// which ctx is nested must hold the lock: see Within. The error is ErrLost if this process knows
// that grant to be lost, and otherwise ErrNotHeld if there is no such grant, or it has ended.
func (c *Client) StoreWithin(ctx context.Context, name, value string) error {
	return c.wrapError("store the value of", name, c.engine.Store(ctx, name, value, session.Durable))
}

// StoreEphemeralWithin is StoreWithin for a value that may be lost: see Grant.StoreEphemeral.
func (c *Client) StoreEphemeralWithin(ctx context.Context, name, value string) error {
	return c.wrapError("store the value of", name, c.engine.Store(ctx, name, value, session.Ephemeral))
}

// Load returns a lock's value, regardless of who holds the lock. It reflects every Store that
// returned before the call. The errors are ErrUnsupported and those of Inspect.
func (c *Client) Load(ctx context.Context, name string) (Stored, error) {
	if err := c.engine.CheckValue(name, ""); err != nil {
		return Stored{}, c.wrapError("load the value of", name, err)
	}
	l, err := c.Inspect(session.Briefly(ctx), name)
	return l.Stored, err
}
