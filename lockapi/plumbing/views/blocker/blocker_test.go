package blocker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

// A Redis key's value is its holder's credential.
func TestBlockerOmitsAKeysValue(t *testing.T) {
	for _, value := range []string{"secret", `{"Who":"secret","Info":"secret"}`} {
		h := &api.HolderView{Identity: "web", Owner: value, Value: value, ByValue: true, Held: 5, Expires: 7}
		got := blockerOf(&fsm.Refusal{Spec: api.LockSpec{Name: "x"}, Availability: api.Availability{Holder: h}})
		require.Equal(t, api.Blocker{Name: "x", Who: "web (no session)", Role: api.BlockerHolds, For: 5}, got)
	}
}

func TestBlockerTravelsInAnOutcome(t *testing.T) {
	sent := api.Outcome{Kind: api.OutcomeResponse, Key: api.Key{Class: api.ClassSeq}}
	sent.Result.Status = api.StatusBusy
	sent.Result.SetBlocker(api.Blocker{Name: "x", Who: "anna", Why: "freeze", Role: api.BlockerHolds, For: 5, Left: 7})
	for _, decode := range []func([]byte, *api.Outcome) (int, error){api.DecodeOutcome, api.DecodeClientOutcome} {
		var got api.Outcome
		_, err := decode(api.AppendOutcome(nil, &sent), &got)
		require.NoError(t, err)
		require.Equal(t, sent, got)
	}
}

func TestAbandonAfterTheTimeoutHasTheBlocker(t *testing.T) {
	s := fsm.New()
	s.RecordRefusals()
	apply := func(now api.Duration, c api.Command) api.Result {
		outcomes := s.Apply(s.Applied()+1, 1, &fsm.Entry{Term: 1, Now: api.Instant(now), Commands: []api.Command{c}})
		Add(s, outcomes)
		return outcomes[len(outcomes)-1].Result
	}
	var session api.SessionID
	for i, label := range []string{"anna", "bob"} {
		session = apply(0, api.Command{
			Op: api.OpOpen, TTL: api.Hour, Label: label, Nonce: api.Nonce{Lo: uint64(i + 1)}, Secret: api.Secret{1},
		}).Session
		apply(0, api.Command{
			Op: api.OpAcquire, Session: session, Seq: 1, Mark: 1, Owner: "o", Wait: api.Second,
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	r := apply(2*api.Second, api.Command{Op: api.OpAbandon, Session: session, Seq: 2, Mark: 1, Target: 1})
	got, _ := r.Blocker()
	require.Equal(t, api.Blocker{Name: "x", Who: "anna", Role: api.BlockerHolds, For: 2 * api.Second}, got)
}
