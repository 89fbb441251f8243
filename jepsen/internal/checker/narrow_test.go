package checker

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit"
)

// splitOf returns the parts that Linearizable searches, and the witness's order.
func splitOf(h history.History) ([]history.History, map[opKey]int) {
	w, _ := witnessOf(h)
	whole, _ := addExpiries(h)
	split, _ := partition(splitAbandoned(whole))
	return split, w.order
}

// Narrowing never makes a non-linearizable part linearizable, whatever the witness's order.
func TestNarrowedIsSound(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for name, h := range histories(t, "bad") {
		split, order := splitOf(h)
		for _, part := range split {
			m := modelOf(part)
			if porcupine.CheckOperationsTimeout(m, operations(part), time.Minute) != porcupine.Illegal {
				continue
			}
			for try := range 200 {
				if try > 0 {
					order = make(map[opKey]int)
					for i, turn := range rng.Perm(len(part)) {
						if rng.IntN(4) > 0 {
							order[keyOf(&part[i])] = turn
						}
					}
				}
				if ops, agrees := narrowed(part, order); agrees &&
					porcupine.CheckOperationsTimeout(m, ops, time.Minute) == porcupine.Ok {
					t.Fatalf("%s, %d: an order", name, try)
				}
			}
		}
	}
}

// This semaphore part of 305 operations was undecided after a minute of searching. The witness's
// order decides it immediately, once the first attempt has used up its tenth of the limit.
func TestWitnessOrderDecides(t *testing.T) {
	got := Linearizable(historiesOf(t, "shown")["semaphore"], kit.Size(time.Minute, 10*time.Second))
	if got.Verdict != Pass || got.Ops == 0 || got.Shown != got.Ops {
		t.Errorf("%v, %d of %d operations shown, %v", got.Verdict, got.Shown, got.Ops, got.Findings)
	}
}

// For every history of the state machine, the witness's order leads to a linearization.
func TestNarrowedFindsWitnessOrder(t *testing.T) {
	for seed := range kit.Size[uint64](200, 20) {
		w := newSimulation(seed, 6)
		for range 1500 {
			w.step()
		}
		split, order := splitOf(w.finish())
		for _, part := range split {
			ops, agrees := narrowed(part, order)
			if !agrees || porcupine.CheckOperationsTimeout(modelOf(part), ops, time.Minute) != porcupine.Ok {
				t.Errorf("seed %d: no order of %d operations of %s", seed, len(part), namesOf(part))
			}
		}
	}
}
