package lockapi_test

import (
	"context"
	"fmt"
	"log"
)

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
