package lockapi_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// A request takes the lock, and a queue's worker finishes the job. Both usually have a client of
// their own, in different processes.
func ExampleGrant_HandOff() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)

	grant, err := client.Mutex("export/17").TryAcquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer grant.Release(ctx) // does nothing after a handoff
	var ticket string
	err = grant.HandOff(ctx, 10*time.Minute, func(_ context.Context, message string) error {
		ticket = message // a real program enqueues it, and an error frees the lock
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}

	deliver := func(work func(context.Context, lockapi.Token) error) error {
		grant, err := client.Resume(ctx, ticket)
		if err != nil {
			return err
		}
		return grant.Do(ctx, work)
	}
	fail := func(context.Context, lockapi.Token) error { return errors.New("the disk is full") }
	export := func(context.Context, lockapi.Token) error { return nil }
	fmt.Println("first delivery:", deliver(fail)) // the lock stays held for the ticket
	fmt.Println("second delivery:", deliver(export))
	fmt.Println("a duplicate is too late:", errors.Is(deliver(export), lockapi.ErrHoldEnded))
	// Output:
	// first delivery: the disk is full
	// second delivery: <nil>
	// a duplicate is too late: true
}
