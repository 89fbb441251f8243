package checker

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit"
)

// splitOf returns the parts that Linearizable searches, and the witness's order.
func splitOf(h history.History) ([]history.History, map[opKey]int) {
	w, _ := witnessOf(h)
	whole, _ := addExpiries(resolveGrants(h))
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

// This semaphore part of 305 operations is undecided after a minute of plain searching.
func TestHardSemaphore(t *testing.T) {
	if got := Linearizable(historiesOf(t, "shown")["semaphore"], time.Minute); got.Verdict != verdict.Pass {
		t.Errorf("%v, %v", got.Verdict, got.Findings)
	}
}

// The last of forty concurrent readers has the first token, so the search tries every subset of the
// other readers before it. The witness's order decides it.
func TestWitnessOrderDecides(t *testing.T) {
	var h history.History
	for i := range 40 {
		token := uint64(i + 2)
		if i == 39 {
			token = 1
		}
		h = append(h, history.Op{
			ID: i, Client: i, Session: token, Kind: history.Acquire, Call: int64(i), Return: 100, Status: history.OK,
			Wants: []history.LockSpec{{Name: "x", Mode: history.Shared}}, Tokens: []uint64{token},
			At: &history.Position{Index: token},
		})
	}
	got := Linearizable(h, 10*time.Second)
	if got.Verdict != verdict.Pass || got.Ops == 0 || got.Shown != got.Ops {
		t.Errorf("%v, %d of %d operations shown, %v", got.Verdict, got.Shown, got.Ops, got.Findings)
	}
}

// For every history of the state machine, the witness's order leads to a linearization.
func TestNarrowedFindsWitnessOrder(t *testing.T) {
	for seed := range kit.Size[uint64](60, 10) {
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

// operations returns a part for a plain search, without any of the checker's shortcuts.
func operations(part history.History) []porcupine.Operation {
	ops := make([]porcupine.Operation, len(part))
	for i := range part {
		ops[i] = porcupine.Operation{Input: &part[i], Call: part[i].Call, Return: part[i].End()}
	}
	return ops
}
