// Command caching is a worker that owns one partition of an event stream, and locks each
// customer while it applies that customer's event. The customer locks are cached, so they cost no
// round trip.
//
//	go run ./examples/caching local:///dev/shm/locks 3    # this host (Linux)
//	go run ./examples/caching lockd://127.0.0.1:7600 3    # all clients of a cluster
//
// Other programs can still lock a customer at the same URL, and the worker waits for them:
//
//	lockd run --backend local:///dev/shm/locks customers/3/7 -- ./refund.sh
//
// Start a second worker for the same partition, as a deployment would. The first one finishes its
// event and hands the partition over.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local"  // local://
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
)

const customers = 100

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: caching URL PARTITION")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := lockapi.Open(ctx, os.Args[1], lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	err = consume(ctx, client, os.Args[2])
	_ = client.Close(ctx) // returns the partition and all cached customers
	if err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

// consume applies a partition's events until another worker wants the partition.
func consume(ctx context.Context, client *lockapi.Client, partition string) error {
	owned, err := client.Mutex("partitions/" + partition).Acquire(ctx)
	if err != nil {
		return err
	}
	fmt.Println("consuming partition", partition)
	wanted, lost := owned.Wanted(), owned.Done()
	events, report := time.Tick(time.Millisecond), time.Tick(time.Second)
	for applied := 0; ; {
		select {
		case <-events:
			if err := apply(ctx, client, fmt.Sprintf("customers/%s/%d", partition, rand.N(customers))); err != nil {
				return err
			}
			applied++
		case <-report:
			stats := client.CacheStats()
			fmt.Printf("events: %d, locked locally: %d, recalls: %d\n", applied, stats.LocalAcquires, stats.Recalls)
		case <-wanted:
			fmt.Println("handing over partition", partition)
			return nil
		case <-lost:
			return owned.Err()
		}
	}
}

// apply applies one event under its customer's lock.
func apply(ctx context.Context, client *lockapi.Client, customer string) error {
	grant, err := client.Mutex(customer).WithCache(time.Minute).Acquire(ctx)
	if err != nil {
		return err
	}
	// Write the customer's row here, with grant.Token as that row's fence.
	return grant.Release(ctx)
}
