package mem_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/mem"
)

// Clients that open the same name share their locks, as the processes of a real deployment would.
func Example() {
	ctx := context.Background()
	first, err := lockapi.Open(ctx, "mem://example", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer first.Close(ctx)
	second, err := lockapi.Open(ctx, "mem://example", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer second.Close(ctx)

	grant, err := first.Mutex("backup").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer grant.Release(ctx)

	_, err = second.Mutex("backup").TryAcquire(ctx)
	fmt.Println("held by another client:", errors.Is(err, lockapi.ErrNotAcquired))
	// Output:
	// held by another client: true
}
