package lockapi_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/capability"
)

// Code that requires a sync.Locker must learn of a lost lock through the callback.
func ExampleMutex_Locker() {
	client := open()
	defer client.Close(context.Background())
	work, stop := context.WithCancelCause(context.Background())
	defer stop(nil)

	locker := client.Mutex("cache").Locker(func(err error) { stop(err) })
	locker.Lock()
	fmt.Println("the lock is held:", work.Err() == nil)
	locker.Unlock()
	// Output:
	// the lock is held: true
}

// A program whose locks must survive the loss of a host says so, whatever URL it is given.
func ExampleOptions_require() {
	need := capability.Set{Fencing: true, Survives: capability.SurvivesMinority}
	_, err := lockapi.Open(context.Background(), "mem://examples", lockapi.Options{Require: need})
	fmt.Println(errors.Is(err, lockapi.ErrUnsupported))
	fmt.Println(err)
	// Output:
	// true
	// lockapi: not supported here: the backend "mem" lacks what Options.Require requires: grants that survive the failure of a minority of the nodes
}
