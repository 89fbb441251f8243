package fsm

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

// The Redis and etcd backends rely on these rejections. Their state would otherwise grant what
// other processes cannot see.
func TestExternalStoreRejects(t *testing.T) {
	for _, line := range []string{
		"s1#2 acquire y min=1s",
		"s1#2 acquire y detect",
		"s1#2 acquire y within=s1/g1",
		"s1#2 acquire y waiters=1",
		"s1#2 acquire y,z need=1",
		"s1#2 acquire x converts=g1 mode=shared",
		"s1#2 acquire y holdkey=k",
		"s1#2 acquire y notify",
		"s1#2 acquire y job=j",
		"s1#2 release g1 job=j result=failed",
		"s1#2 job j expect=1h",
		"s1#2 store x within=s1/g1 value=v",
		"s1#2 keep g1",
		"s1#2 recall x",
		"s1#2 force x",
		"s1#2 write y put=v",
		"s1#2 keyspace grant 1 ttl=5",
		"recover r floor=t100",
	} {
		s := NewForExternalStore()
		play(t, s, "open a", "s1#1 acquire x")
		if r := play(t, s, line); r.Status != api.StatusLevel || r.RequiredLevel() != 0 {
			t.Errorf("%s: %v at level %d, want a rejection that no upgrade lifts", line, r.Status, r.RequiredLevel())
		}
		s = New()
		play(t, s, "open a", "s1#1 acquire x")
		if r := play(t, s, line); r.Status == api.StatusLevel || r.Status == api.StatusInvalid {
			t.Errorf("%s: %v from an ordinary state, want it to be executed", line, r.Status)
		}
	}
}

func TestExternalStoreBehavior(t *testing.T) {
	for rule, c := range map[string]struct {
		lines              []string
		external, ordinary api.Status
	}{
		"a semaphore has one limit": {
			[]string{"s1#1 acquire pool permits=1 limit=2", "s2#1 acquire pool permits=1 limit=3"},
			api.StatusLimitConflict, api.StatusOK,
		},
		"no waiter for permits yields": {
			[]string{
				"s1#1 acquire pool permits=3 limit=6", "s2#1 acquire pool permits=4 limit=6 wait=forever",
				"s1#2 acquire pool permits=1 limit=6",
			},
			api.StatusBusy, api.StatusBusy,
		},
		"a reused seq releases the session's locks immediately": {
			[]string{"s1#1 acquire x", "s1#1 acquire y", "s2#1 acquire x"},
			api.StatusOK, api.StatusBusy,
		},
		"the backend acquires for other processes": {
			[]string{"s1#1 acquire x for=none max=1s proof=7", "s2#1 acquire x"},
			api.StatusBusy, api.StatusBusy,
		},
	} {
		for s, want := range map[*State]api.Status{NewForExternalStore(): c.external, New(): c.ordinary} {
			play(t, s, "open a", "open b")
			if got := play(t, s, c.lines...).Status; got != want {
				t.Errorf("%s: %v, want %v", rule, got, want)
			}
		}
	}
}

// Raising its level must not lift a state's restrictions.
func TestExternalStoreHasNoLevels(t *testing.T) {
	raise := api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: api.LevelLatest}
	if r := apply(NewForExternalStore(), raise); r.Status != api.StatusLevel {
		t.Errorf("%v, want a rejection", r.Status)
	}
}

func TestExternalStoreMatchesModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		compareWithModel(t, NewForExternalStore, externalFeatures)
	})
}
