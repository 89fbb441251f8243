package agent

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// ManualKey returns the Key of a Request with a ManualHold. holder lists everything that tells the
// lock's holders apart. request is the same for all attempts of one request, or 0 if the client
// does not identify its requests.
func ManualKey(name string, request uint64, holder ...string) api.Nonce {
	sum := sha256.Sum256(fmt.Appendf(nil, "manual hold of %q by %q", name, holder))
	if request == 0 {
		request = backend.NewNonce().Lo
	}
	return api.Nonce{Hi: binary.LittleEndian.Uint64(sum[:]), Lo: request}.Remembered()
}

// holdManually is Acquire for a manual hold. If ctx ends, the request is withdrawn in the
// background. The outcome is unknown, because a hold that another attempt has found remains.
func (a *Agent) holdManually(ctx context.Context, q Request) (api.Result, error) {
	r, err := a.acquire(ctx, &q, false)
	if err != nil && ctx.Err() != nil && !errors.Is(err, backend.ErrUnavailable) {
		return r, wrapAcquireError(q.Specs, fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err()))
	}
	return r, err
}

// Withdraw ends a manual hold that Acquire returned as grant g, but that the node could not report.
// The hold remains if another attempt has found it, or if the command cannot be sent.
func (a *Agent) Withdraw(ctx context.Context, to Beneficiary, name string, g api.GrantID) {
	c := api.Command{Op: api.OpRelease, Grant: g, Specs: []api.LockSpec{{Name: name}}, Void: true}
	to.apply(&c)
	_, _ = a.do(ctx, c, session.Urgent) // the client has been told that the outcome is unknown
}
