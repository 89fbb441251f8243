package fsm_test

import "github.com/lockd-io/lockd/fsm/api"

// A mutex has one holder, which can re-enter it. Waiters get it in their order of arrival, each
// with a higher token.
func Example_mutex() {
	d := newDriver()
	anna, ben, cleo := d.open("anna"), d.open("ben"), d.open("cleo")
	deploy := api.LockSpec{Name: "deploy", Kind: api.KindLock, Mode: api.Exclusive}

	anna.acquire(deploy)
	ben.acquire(deploy)
	cleo.acquire(deploy)
	anna.acquire(deploy) // re-enters, with the same token
	anna.release()
	anna.release()
	ben.release()
	// Output:
	// anna gets token 1
	// ben waits at position 1
	// cleo waits at position 2
	// anna gets token 1
	// anna releases
	// anna releases
	// ben gets token 2
	// ben releases
	// cleo gets token 3
}
