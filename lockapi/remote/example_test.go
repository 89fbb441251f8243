package remote_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
)

// Acquire a lock from a cluster.
func Example() {
	// This node stands in for a cluster that runs elsewhere.
	dir, err := os.MkdirTemp("", "lockd-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	node, err := server.Open(server.Config{
		Node: cluster.Config{
			ID: "n1", DataDir: dir, Listen: "127.0.0.1:0", BootstrapExpect: 1,
			BootstrapWait: time.Millisecond, // omit this outside a test
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Abort()

	ctx := context.Background()
	client, err := lockapi.Open(ctx, "lockd://"+node.Addr().String(), lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	grant, err := client.Mutex("invoices/2024").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer grant.Release(ctx)
	fmt.Println("held:", grant.Valid())
	// Output:
	// held: true
}
