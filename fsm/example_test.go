package fsm_test

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Two sessions request one lock. The entry that releases it also grants it to the waiter.
func Example() {
	state := fsm.New()
	apply := func(c api.Command) []api.Outcome {
		return state.Apply(state.Applied()+1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{c}})
	}
	open := func(nonce uint64) api.SessionID {
		// A real client chooses a random nonce and a random secret.
		c := api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: nonce}, Secret: api.Secret{1}, TTL: 10 * api.Second}
		return apply(c)[0].Result.Session
	}
	acquire := func(session api.SessionID) api.Result {
		return apply(api.Command{
			Op: api.OpAcquire, Session: session, Seq: 1, Wait: api.Forever,
			Specs: []api.LockSpec{{Name: "deploy", Kind: api.KindLock, Mode: api.Exclusive}},
		})[0].Result
	}

	anna, ben := open(1), open(2)
	held := acquire(anna)
	fmt.Println("anna:", held.Status)
	fmt.Println("ben:", acquire(ben).Status)

	release := api.Command{Op: api.OpRelease, Session: anna, Seq: 2, Grant: held.Grant}
	for _, o := range apply(release) {
		if o.Kind == api.OutcomeGranted && o.Key.Session == ben {
			fmt.Println("ben:", o.Result.Status, "with a higher token:", o.Result.Token > held.Token)
		}
	}
	// Output:
	// anna: ok
	// ben: queued
	// ben: ok with a higher token: true
}
