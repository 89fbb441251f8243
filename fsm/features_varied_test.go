package fsm

import (
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// TestVariedFeatures is like TestFeaturesTogether, but adds floors, manual holds, passes and copied
// sessions. No session that presents what it has received may be taken for rolled back.
func TestVariedFeatures(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*blendSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b, observed := newBlend(t, seed), make(map[api.SessionID]api.Instant)
			b.caching = b.oneIn(2)
			b.guarding = b.oneIn(4)
			b.etcd = b.oneIn(2)
			for range 120 {
				b.apply(anyOf(b, 0, 0, 1, 300*api.Millisecond, api.Second), b.variedCommands()...)
				b.checkObserved(observed)
			}
			b.drain()
		})
	}
}

// variedCommands returns the next entry's commands.
func (b *blend) variedCommands() []api.Command {
	all := b.commands()
	for i := range all {
		switch c := &all[i]; {
		case c.Op == api.OpWrite:
			c.Writes[0].Pass = anyOf(b, 0, api.PassAwaited, api.PassHeld)
		case c.Op == api.OpAcquire && b.oneIn(4):
			*c = b.manualHold(c)
		case c.Op == api.OpAcquire && b.oneIn(30):
			twin := *c
			twin.Salt = 1
			all = append(all, twin)
		}
	}
	if b.oneIn(20) {
		all = append(all, api.Command{Op: api.OpTakeover, Nonce: b.nonce(), Floor: b.s.lastToken + 100})
	}
	return all
}

// manualHold returns a request for a manual hold that takes another command's place.
func (b *blend) manualHold(other *api.Command) api.Command {
	name, key := b.name(), api.HashHoldKey(anyOf(b, "k", "k", "l"))
	c := api.Command{
		Op: api.OpAcquire, Session: other.Session, Seq: other.Seq, Mark: other.Mark, Owner: fmt.Sprint(b.nonce().Lo),
		Specs:  []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
		Behalf: api.BehalfNobody, Wait: anyOf(b, 0, 4*api.Second, api.Forever), HoldKey: key,
		Nonce:  api.Nonce{Hi: codec.MixString(1, name+key), Lo: b.Uint64N(6)}.Remembered(),
		Manual: &api.ManualHold{Value: keyHashMark + key + anyOf(b, "", "why"), TTL: anyOf(b, 0, api.KeepTTL, 3*api.Second)},
	}
	c.Manual.Polls = c.Nonce.Lo == 0
	if api.ValidPrefix(name) {
		c.Specs[0].Kind = api.KindPrefix
	}
	if g := b.s.keyHold(name); g != nil && b.oneIn(2) {
		c.Manual.Replaces = g.token
	}
	return c
}

// checkObserved notes the last outcomes as clients do, and checks that no session is behind.
func (b *blend) checkObserved(observed map[api.SessionID]api.Instant) {
	for _, o := range b.s.out {
		if o.Kind != api.OutcomeResponse || o.Result.Status == api.StatusOK || o.Result.Status == api.StatusQueued {
			observed[o.Key.Session] = max(observed[o.Key.Session], o.Result.At)
		}
	}
	for ss := range b.s.sessions.Ascend {
		if ss.isBehind(observed[ss.id]) {
			b.fail("session %d is taken for rolled back", ss.id)
		}
	}
}
