package cluster_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi"
)

// A cluster of one node, with a client in the same process. For three nodes, give each its own ID,
// directory and address, the same ClusterKey, a BootstrapExpect of 3, and all three addresses in
// Join.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "lockd-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	node, err := cluster.Open(cluster.Config{
		ID: "a", DataDir: dir, Listen: "127.0.0.1:0", BootstrapExpect: 1,
		BootstrapWait: time.Millisecond, // omit this outside a test
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(ctx)

	client, err := lockapi.New(node.Backend(), lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)
	grant, err := client.Mutex("invoice/17").Acquire(ctx) // waits for the cluster to form
	if err != nil {
		log.Fatal(err)
	}
	leader, _ := node.Leader()
	fmt.Println("granted by", leader)
	if err := grant.Release(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: granted by a
}
