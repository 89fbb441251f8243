package checker

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A detachingService has one lock, and shares no code with the model. Each grant has a session of
// its own, with the same number.
type detachingService struct {
	rng           *rand.Rand
	holder, stage uint64 // 0 for none
	expiry        int64
	lastGrant     uint64
	lastStage     uint64
}

// execute returns operation n, which takes effect at the time 10n.
func (s *detachingService) execute(n uint64) history.Op {
	now := 10 * int64(n)
	if now >= s.expiry && s.rng.IntN(2) == 0 {
		s.stage = 0
	}
	o := history.Op{
		ID: int(n), Client: int(n), Session: s.lastGrant, Grant: s.lastGrant, Status: history.OK,
		Call: now - s.rng.Int64N(20), Return: now + s.rng.Int64N(20), At: &history.Position{Index: n},
	}
	switch kind := s.rng.IntN(8); {
	case kind < 4 || s.lastGrant == 0:
		s.acquire(&o, n)
	case kind == 4:
		o.Kind, o.Name, o.Session, o.Grant = history.Inspect, "x", 0, 0
		if s.stage != 0 {
			o.Holders = append(o.Holders, history.Holder{Mode: history.Exclusive})
		}
		if s.holder != 0 {
			o.Holders = append(o.Holders, history.Holder{Session: s.holder, Mode: history.Exclusive, Token: s.holder})
		}
	case kind == 5:
		if o.Kind, o.Frees = history.Release, s.rng.IntN(2) == 0; s.end(&o) && o.Frees {
			s.stage = 0
		}
	default:
		if o.Kind, o.Stage, o.MaxHold = history.Detach, n, 10+s.rng.Int64N(100); s.end(&o) {
			s.stage, s.lastStage, s.expiry = n, n, now+o.MaxHold
		}
	}
	if s.rng.IntN(6) == 0 {
		o.Status, o.Code, o.Return, o.At, o.Tokens, o.Holders = history.Unknown, "", 0, nil, nil, nil
	}
	return o
}

func (s *detachingService) acquire(o *history.Op, n uint64) {
	o.Kind, o.Session, o.Grant = history.Acquire, n, n
	o.Wants = []history.LockSpec{{Name: "x", Mode: history.Exclusive}}
	if s.rng.IntN(3) > 0 {
		o.Stage = s.lastStage
	}
	switch {
	case o.Stage != 0 && o.Stage != s.stage:
		o.Status, o.Code = history.Fail, history.NotHeld
	case o.Stage != s.stage || s.holder != 0:
		o.Status, o.Code = history.Fail, history.Busy
	default:
		s.holder, s.lastGrant, o.Tokens = n, n, []uint64{n}
	}
}

// end ends o's grant, and reports whether it was held.
func (s *detachingService) end(o *history.Op) bool {
	if s.holder == 0 {
		o.Status, o.Code = history.Fail, history.NotHeld
		return false
	}
	s.holder = 0
	return true
}

// falsify gives an answered call another result.
func falsify(o *history.Op, rng *rand.Rand) {
	switch {
	case o.Status == history.Unknown:
	case o.Kind == history.Inspect:
		o.Holders = nil
	case o.Status == history.OK:
		o.Status, o.Code, o.Tokens = history.Fail, []string{history.Busy, history.NotHeld}[rng.IntN(2)], nil
	default:
		o.Status, o.Code = history.OK, ""
	}
}

func TestRandomDetaches(t *testing.T) {
	testRandomService(t, 1500, func(rng *rand.Rand) func(uint64) history.Op {
		return (&detachingService{rng: rng}).execute
	})
}

// A correct service's histories pass. With one false result, the checker's shortcuts agree with a
// search of every order of all operations.
func testRandomService(t *testing.T, runs int, start func(*rand.Rand) (execute func(n uint64) history.Op)) {
	violated := 0
	for seed := range uint64(runs) {
		rng := rand.New(rand.NewPCG(seed, 0))
		execute := start(rng)
		var h history.History
		for n := range uint64(14) {
			h = append(h, execute(n+2))
		}
		require.Empty(t, Linearizable(h, time.Minute).Findings, "seed %d", seed)
		require.Empty(t, Witnessed(h).Findings, "seed %d", seed)
		if seed < 150 { // it costs another search
			require.Empty(t, FalseContradictions(addLapses(h)), "seed %d", seed)
		}

		falsify(&h[rng.IntN(len(h))], rng)
		var ops []porcupine.Operation
		all := slices.DeleteFunc(addLapses(slices.Clone(h)), func(o history.Op) bool {
			// The handoff of a grant that never existed gives no ticket.
			granted := slices.ContainsFunc(h, func(a history.Op) bool { return mayGrant(&a) && a.Grant == o.Grant })
			return o.Kind == history.Inspect && o.Status == history.Unknown ||
				o.Follows != 0 && o.Status != history.OK && !granted
		})
		for i := range all {
			ops = append(ops, porcupine.Operation{Input: &all[i], Call: all[i].Call, Return: all[i].End()})
		}
		want := verdict.Pass
		if !porcupine.CheckOperations(modelOf(all), ops) {
			want = verdict.Violated
			violated++
		}
		require.Equal(t, want, Linearizable(h, time.Minute).Verdict, "seed %d", seed)
	}
	require.Greater(t, violated, runs/4)
}
