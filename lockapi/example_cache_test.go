package lockapi_test

import (
	"context"
	"fmt"
	"log"
	"time"
)

// Only the first acquire goes to the service. Another client still gets the lock immediately.
func ExampleMutex_WithCache() {
	ctx := context.Background()
	worker, support := open(), open()
	defer worker.Close(ctx)
	defer support.Close(ctx)

	customer := worker.Mutex("customers/7").WithCache(time.Minute)
	for range 10 {
		grant, err := customer.Acquire(ctx)
		if err != nil {
			log.Fatal(err)
		}
		_ = grant.Release(ctx)
	}
	fmt.Println("local acquires:", worker.CacheStats().LocalAcquires)

	_, err := support.Mutex("customers/7").TryAcquire(ctx)
	fmt.Println("another client's try:", err)
	// Output:
	// local acquires: 9
	// another client's try: <nil>
}

// A long, low-priority job yields between two steps.
func ExampleGrant_Wanted() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)
	reindex, err := client.Mutex("search-index").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	deploy := client.Mutex("search-index").AcquireAsync(ctx)

	select {
	case <-reindex.Wanted():
		fmt.Println("saving a checkpoint")
		_ = reindex.Release(ctx)
	case <-reindex.Done():
		log.Fatal(reindex.Err())
	}
	_, err = deploy.Result()
	fmt.Println("deploying:", err == nil)
	// Output:
	// saving a checkpoint
	// deploying: true
}
