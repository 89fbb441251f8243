package fsm_test

import "github.com/lockd-io/lockd/fsm/api"

// Readers share a lock, but never overtake a waiting writer.
func Example_readWriteLock() {
	d := newDriver()
	anna, ben, cleo, dan := d.open("anna"), d.open("ben"), d.open("cleo"), d.open("dan")
	read := api.LockSpec{Name: "prices", Kind: api.KindLock, Mode: api.Shared}
	write := api.LockSpec{Name: "prices", Kind: api.KindLock, Mode: api.Exclusive}

	anna.acquire(read)
	ben.acquire(write)
	cleo.acquire(read) // would fit beside anna, but ben came first
	dan.acquire(read)
	anna.release()
	ben.release() // both readers get the lock
	// Output:
	// anna gets token 1
	// ben waits at position 1
	// cleo waits at position 2
	// dan waits at position 3
	// anna releases
	// ben gets token 2
	// ben releases
	// cleo gets token 3
	// dan gets token 4
}
