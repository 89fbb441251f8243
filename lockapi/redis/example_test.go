package redis_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/capability"
	_ "github.com/lockd-io/lockd/lockapi/redis"
)

// Acquire a lock in a running Redis server.
func Example() {
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "redis://localhost:6379/0?prefix=locks:", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	grant, err := client.Mutex("invoices/2024").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer grant.Release(ctx)
	fmt.Println("fencing token:", grant.Token)
}

// Redis does not serve all waiters in FIFO order. A program that requires it fails at startup,
// whether or not the server is reachable.
func Example_require() {
	need := capability.Set{Fencing: true, Fair: true}
	_, err := lockapi.Open(context.Background(), "redis://localhost:6379", lockapi.Options{Require: need})
	fmt.Println("unsupported:", errors.Is(err, lockapi.ErrUnsupported))
	// Output:
	// unsupported: true
}
