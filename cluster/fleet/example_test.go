package fleet_test

import (
	"context"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/cluster/fleet"
	"github.com/lockd-io/lockd/lockapi"
)

// This replica is alone, as on a laptop. In production it has Join and a Key instead.
func Example() {
	ctx := context.Background()
	locks, err := fleet.Open(ctx, fleet.Config{Alone: true})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(ctx)

	err = locks.Client().Mutex("invoice/17").Do(ctx, func(ctx context.Context, token lockapi.Token) error {
		fmt.Println("billing invoice 17")
		return nil
	})
	fmt.Println(err)
	// Output:
	// billing invoice 17
	// <nil>
}
