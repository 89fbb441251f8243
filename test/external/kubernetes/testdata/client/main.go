// Client is the chart test's application. It holds one lock for as long as it runs, while two other
// sessions compete for another, and print the token and the time when each hold begins and ends. It
// exits at the first error.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)

func main() {
	held, err := open().Mutex("app/held").Acquire(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	go compete()
	go compete()
	<-held.Done()
	log.Fatal(held.Err())
}

func open() *lockapi.Client {
	client, err := lockapi.Open(context.Background(), "", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func compete() {
	mutex := open().Mutex("app/contended")
	for {
		err := mutex.Do(context.Background(), func(ctx context.Context, token lockapi.Token) error {
			fmt.Printf("%d %d\n", token, time.Now().UnixNano())
			time.Sleep(20 * time.Millisecond)
			fmt.Printf("%d %d\n", token, time.Now().UnixNano())
			return context.Cause(ctx)
		})
		if err != nil {
			log.Fatal(err)
		}
	}
}
