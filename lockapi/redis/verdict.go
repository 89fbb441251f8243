package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The state machine knows only what the last renewal found. So a release that deletes keys reports
// what its script found, and a command that leaves them in place first renews them.
//
// # Safety
//
// Invariant: a release or an extension succeeds only if Redis had the grant's keys during that
// call, or an attempt of the release that went unanswered might have deleted them.
//
// Assumptions:
//
//   - A server's first attempt that can have run is the one that counts. Enforced by watchedCmd.
//   - No other release of the same id overtakes it. Enforced by releaseLater.

// A finding is what one server has said about a hold that is being released.
type finding = uint32

const (
	findingNone finding = iota // no attempt can have run there yet
	findingHeld                // or an unanswered attempt might have found it
	findingMissing
)

// verdict returns the status of the hold's release, given the servers' findings so far.
func (h *localHold) verdict() api.Status {
	var count [findingMissing + 1]int
	for i := range h.findings {
		count[h.findings[i].Load()]++
	}
	switch quorum := len(h.findings)/2 + 1; {
	case count[findingHeld] >= quorum:
		return api.StatusOK
	case count[findingHeld]+count[findingNone] >= quorum:
		return statusUnknown
	}
	return api.StatusNotHeld
}

// statusUnknown is the status for which backend.ErrorOf returns ErrUnknown.
const statusUnknown = api.StatusAbandoned

// verdictOf returns the worst verdict of the holds that a release has ended.
func verdictOf(holds []*localHold) api.Status {
	status := api.StatusOK
	for _, h := range holds {
		if v := h.verdict(); v != api.StatusOK && status != api.StatusNotHeld {
			status = v
		}
	}
	return status
}

// record keeps the first findings of a server. tokens is releaseScript's reply for the holds, or
// nil if an attempt went unanswered.
func (s *server) record(holds []*localHold, tokens []any) {
	for i, h := range holds {
		if h.findings == nil {
			continue
		}
		found := findingHeld
		//fault:redis-release-ignores-reply false
		if i < len(tokens) && !isToken(tokens[i], h.token) {
			found = findingMissing
		}
		h.findings[s.index].CompareAndSwap(findingNone, found)
	}
}

// isToken reports whether an element of a script's reply is the token.
func isToken(reply any, token api.Token) bool {
	text, _ := reply.(string)
	parsed, err := strconv.ParseUint(text, 10, 64)
	return err == nil && api.Token(parsed) == token
}

// A watchedCmd reports each attempt that can have run. go-redis resends a pipeline by itself, and
// returns only the last reply, but it calls SetErr after every attempt.
type watchedCmd struct {
	*redis.Cmd
	ran func(reply []any) // nil without a reply
}

func (c watchedCmd) SetErr(err error) {
	c.Cmd.SetErr(err)
	reply, answered := c.Val().([]any)
	//fault:redis-unanswered-release-is-lost err != nil && mightHaveRun(err) -> false
	if err == nil && answered || err != nil && mightHaveRun(err) {
		c.ran(reply)
	}
}

// mightHaveRun reports whether a script that has failed might have written something. An error with
// a code of its own, such as NOSCRIPT, MOVED or READONLY, comes before the first write.
func mightHaveRun(err error) bool {
	if reply, is := errors.AsType[redis.Error](err); is {
		return strings.HasPrefix(reply.Error(), "ERR ") || strings.HasPrefix(reply.Error(), "WRONGTYPE ")
	}
	failed, is := errors.AsType[*net.OpError](err)
	return !is || failed.Op != "dial"
}

// expectVerdict makes the release of h record what each server finds.
func (b *Backend) expectVerdict(h *localHold) { h.findings = make([]atomic.Uint32, len(b.masters)) }

// vouchedFor returns the holds for which the response to c would vouch without a request to Redis:
// those of an extension, and those that a release leaves to other grants of their owner. b.mu is
// held.
func (b *Backend) vouchedFor(c *api.Command) []*localHold {
	if c.Op != api.OpExtend && c.Op != api.OpRelease || c.Void {
		return nil
	}
	a := b.grants[c.Grant]
	if a == nil || a.session.id != c.Session {
		return nil
	}
	var holds []*localHold
	for _, h := range a.entered {
		if c.Op == api.OpExtend || h.count > 1 {
			holds = append(holds, h)
		}
	}
	if len(holds) == 0 || !b.machine.State.Executes(c) {
		return nil
	}
	return holds
}

// lockVerified is lockFresh for a command. It first renews the holds that c vouches for, so the
// state machine knows if they are lost.
func (b *Backend) lockVerified(ctx context.Context, id api.SessionID, c *api.Command) error {
	var verified []*localHold
	for {
		if err := b.lockFresh(ctx, id); err != nil {
			return err
		}
		holds := slices.DeleteFunc(b.vouchedFor(c), func(h *localHold) bool { return slices.Contains(verified, h) })
		//fault:redis-vouches-without-request true
		if len(holds) == 0 {
			return nil
		}
		done := make(chan error, 1)
		b.machine.Go(func() { done <- b.verify(holds) })
		b.mu.Unlock()
		select {
		case err := <-done:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return fmt.Errorf("redis: %w: %w", backend.ErrUnavailable, ctx.Err())
		}
		verified = append(verified, holds...)
	}
}

// verify renews holds of one session, and ends the grants of those that Redis has lost.
func (b *Backend) verify(holds []*localHold) error {
	s := holds[0].session
	lost, err := b.masters.renew(b.ctx, holds, s.life)
	b.note(workVerify, err)
	if len(lost) > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.lose(s, lost)
		b.flush()
	}
	return err
}
