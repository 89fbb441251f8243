package lockapi_test

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/lockapi"
)

// A watch reports changes to all locks under a prefix, by any client.
func ExampleClient_Watch() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)

	var grant *lockapi.Grant
	for events, err := range client.Watch(ctx, "jobs/", 0) {
		if err != nil {
			fmt.Println(err)
			return
		}
		for _, e := range events.All {
			fmt.Println(e.Name, e.Kind)
			if grant.Valid() {
				_ = grant.Release(ctx)
				continue
			}
			return
		}
		if grant == nil { // the watch has begun
			grant, _ = client.Mutex("jobs/nightly").Acquire(ctx)
		}
	}
	// Output:
	// jobs/nightly granted
	// jobs/nightly ended
}
