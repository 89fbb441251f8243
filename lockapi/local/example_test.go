//go:build linux || darwin

package local_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local"
)

// Clients that open the same directory exclude each other, in one process or in several.
func Example() {
	dir, err := os.MkdirTemp("", "locks") // in production, a fixed path such as /run/locks
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	ctx := context.Background()
	first, err := lockapi.Open(ctx, "local://"+dir, lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer first.Close(ctx)
	second, err := lockapi.Open(ctx, "local://"+dir, lockapi.Options{})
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
