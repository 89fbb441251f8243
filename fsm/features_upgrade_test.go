package fsm

import (
	"fmt"
	"slices"
	"testing"
)

// TestFeaturesAcrossUpgrade is like TestFeaturesTogether, but raises the feature level while
// requests wait. It adds floors, manual holds, passes and copied sessions. No session that presents
// what it has received may be taken for rolled back.
func TestFeaturesAcrossUpgrade(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*blendSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b, observed := newBlend(t, seed), make(map[SessionID]Instant)
			b.s.level = LevelFirst
			b.s.configureKeyspace()
			b.caching, b.guarding, b.etcd = b.oneIn(2), b.oneIn(4), b.oneIn(2)
			for i := range 120 {
				if i == 25 {
					b.apply(0, Command{Op: OpLevel, Nonce: b.nonce(), Level: LevelSecond})
				}
				b.apply(anyOf(b, 0, 0, 1, 300*Millisecond, Second), b.variedCommands()...)
				b.checkObserved(observed)
			}
			b.drain()
		})
	}
}

// variedCommands returns commands that are valid at the state's level.
func (b *blend) variedCommands() []Command {
	all := b.commands()
	for i := range all {
		switch c := &all[i]; {
		case b.s.level == LevelFirst:
			c.HoldKey, c.Job, c.Clock, c.Notify, c.Cache = "", nil, 0, false, 0
		case c.Op == OpWrite:
			c.Writes[0].Pass = anyOf(b, 0, PassAwaited, PassHeld)
		case c.Op == OpAcquire && b.oneIn(4):
			*c = b.manualHold(c)
		case c.Op == OpAcquire && b.oneIn(30):
			twin := *c
			twin.Salt(1)
			all = append(all, twin)
		}
	}
	if b.oneIn(20) {
		all = append(all, Command{Op: OpTakeover, Nonce: b.nonce(), Floor: b.s.lastToken + 100})
	}
	return slices.DeleteFunc(all, func(c Command) bool { return c.Needs() > b.s.level })
}

// manualHold returns a request for a manual hold that takes another command's place.
func (b *blend) manualHold(other *Command) Command {
	name, key := b.name(), HashHoldKey(anyOf(b, "k", "k", "l"))
	c := Command{
		Op: OpAcquire, Session: other.Session, Seq: other.Seq, Mark: other.Mark, Owner: fmt.Sprint(b.nonce().Lo),
		Specs:  []LockSpec{{Name: name, Kind: KindLock, Mode: Exclusive}},
		Behalf: BehalfNobody, Wait: anyOf(b, 0, 4*Second, Forever), HoldKey: key,
		Nonce:  Nonce{Hi: mixString(1, name+key), Lo: b.Uint64N(6)}.Remembered(),
		Manual: &ManualHold{Value: keyHashMark + key + anyOf(b, "", "why"), TTL: anyOf(b, 0, KeepTTL, 3*Second)},
	}
	if ValidPrefix(name) {
		c.Specs[0].Kind = KindPrefix
	}
	if g := b.s.keyHold(name); g != nil && b.oneIn(2) {
		c.Manual.Replaces = g.token
	}
	return c
}

// checkObserved notes the last outcomes as clients do, and checks that no session is behind.
func (b *blend) checkObserved(observed map[SessionID]Instant) {
	for _, o := range b.s.out {
		if o.Kind != OutcomeResponse || o.Result.Status == StatusOK || o.Result.Status == StatusQueued {
			observed[o.Key.Session] = max(observed[o.Key.Session], o.Result.At)
		}
	}
	for ss := range b.s.sessions.Ascend {
		if ss.isBehind(observed[ss.id]) {
			b.fail("session %d is taken for rolled back", ss.id)
		}
	}
}
