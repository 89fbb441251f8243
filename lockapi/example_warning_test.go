package lockapi_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// A worker that accepts no new jobs while its locks are in danger.
func ExampleOptions_onWarning() {
	ctx := context.Background()
	paused := make(chan bool, 1)
	client, err := lockapi.Open(ctx, "mem://examples", lockapi.Options{
		WarnBefore: 4 * time.Second,
		OnWarning: func(w lockapi.Warning) {
			switch w.Kind {
			case lockapi.WarnEndangered:
				log.Printf("no response: %d grants are lost at %v", len(w.Grants), w.Until)
				paused <- true
			case lockapi.WarnAverted:
				paused <- false
			case lockapi.WarnLost:
				log.Printf("stop: %v", w.Cause)
			}
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	grant, _ := client.Mutex("queue").Acquire(ctx)
	defer grant.Release(ctx)
	select {
	case stop := <-paused:
		fmt.Println("paused:", stop)
	default:
		fmt.Println("the service answers")
	}
	// Output:
	// the service answers
}
