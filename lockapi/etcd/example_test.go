package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/capability"
	_ "github.com/lockd-io/lockd/lockapi/etcd"
)

// Acquire a lock in a running etcd cluster.
func Example() {
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "etcd://10.0.0.1,10.0.0.2,10.0.0.3?prefix=locks/", lockapi.Options{})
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

// etcd cannot keep a lock beyond its holder's session. A program that requires it fails at startup,
// whether or not the servers are reachable.
func Example_require() {
	need := capability.Set{Fencing: true, MinHold: true}
	_, err := lockapi.Open(context.Background(), "etcd://127.0.0.1:2379", lockapi.Options{Require: need})
	fmt.Println("unsupported:", errors.Is(err, lockapi.ErrUnsupported))
	// Output:
	// unsupported: true
}
