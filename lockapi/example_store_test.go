package lockapi_test

import (
	"context"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/lockapi"
)

// A job continues where the last one stopped, on whichever host that ran.
func ExampleGrant_Store() {
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "mem://examples", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	for range 2 {
		grant, err := client.Mutex("import").Acquire(ctx)
		if err != nil {
			log.Fatal(err)
		}
		last, err := client.Load(ctx, "import")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("after page %q\n", last.Value)
		if err := grant.Store(ctx, "17"); err != nil { // ErrLost: stop
			log.Fatal(err)
		}
		if err := grant.Release(ctx); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// after page ""
	// after page "17"
}
