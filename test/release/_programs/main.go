// Each other Go file here has a function take, which locks through one module.
package main

import (
	"context"
	"log"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	client, err := lockapi.Open(ctx, "", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)
	// Some adapters keep their lock after a release, so each run has its own name.
	if err := take(ctx, client, time.Now().Format(time.RFC3339Nano)); err != nil {
		log.Fatal(err)
	}
}
