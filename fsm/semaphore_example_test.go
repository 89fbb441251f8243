package fsm_test

import "github.com/lockd-io/lockd/fsm/api"

// A semaphore's holders share its permits. A light request never overtakes a heavy one.
func Example_semaphore() {
	d := newDriver()
	anna, ben, cleo := d.open("anna"), d.open("ben"), d.open("cleo")
	permits := func(weight api.Permits) api.LockSpec {
		return api.LockSpec{Name: "gpus", Kind: api.KindSemaphore, Mode: api.Counted, Permits: weight, Limit: 3}
	}

	anna.acquire(permits(4)) // more than the limit
	anna.acquire(permits(2))
	ben.acquire(permits(2))
	cleo.acquire(permits(1)) // one is free, but ben came first
	anna.release()
	// Output:
	// anna is refused: invalid
	// anna gets token 1
	// ben waits at position 1
	// cleo waits at position 2
	// anna releases
	// ben gets token 2
	// cleo gets token 3
}
