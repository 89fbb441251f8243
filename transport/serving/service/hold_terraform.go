package service

import (
	"context"
	"crypto/sha256"
	"encoding/binary"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// LockState tries to take a lock as a key without an expiry, for a client that repeats one request
// until it succeeds, as Terraform does. id identifies the holder, and info is the key's value.
//
// The status is StatusOK if the holder has the lock, StatusBusy if the name is taken, and
// StatusNotHeld if this request's hold has already ended. If ctx ends first, the attempt is
// withdrawn, along with a hold that no other attempt has found.
func (s *Service) LockState(
	ctx context.Context, who *access.Caller, name, id, info string, expires api.Instant,
) (api.Result, error) {
	holder := []string{"state", id, who.Owner()} // every rejected client learns the ID
	request := sha256.Sum256([]byte(info))
	return s.Agent.Acquire(ctx, agent.Request{
		For: agent.Beneficiary{Identity: who.IdentityOrAddress()}, Specs: []api.LockSpec{backend.Exclusive(name)},
		Key:    agent.ManualKey(name, binary.LittleEndian.Uint64(request[:]), holder...),
		Manual: &api.ManualHold{Value: info, Polls: true}, Expires: expires,
	})
}
