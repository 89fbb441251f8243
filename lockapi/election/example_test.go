package election_test

import (
	"context"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	_ "github.com/lockd-io/lockd/lockapi/mem" // mem://
)

func Example() {
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "mem://election", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	err = election.New(client, "scheduler", "host-7").Run(ctx, func(ctx context.Context, token lockapi.Token) error {
		fmt.Println("leading with a token:", token > 0)
		return ctx.Err() // return when ctx is done: another candidate may lead by then
	})
	fmt.Println("resigned:", err)
	// Output:
	// leading with a token: true
	// resigned: <nil>
}

func ExampleObserve() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	client, err := lockapi.Open(ctx, "mem://observed", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(context.Background())
	leadership, err := election.New(client, "scheduler", "host-7").Campaign(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for leader, err := range election.Observe(ctx, client, "scheduler") {
		switch {
		case err != nil:
			fmt.Println("the end:", err)
		case leader.Token == 0:
			fmt.Println("no leader")
			cancel()
		default:
			fmt.Println(leader.Candidate, "leads")
			_ = leadership.Resign(ctx)
		}
	}
	// Output:
	// host-7 leads
	// no leader
	// the end: election "scheduler": observe: context canceled
}
