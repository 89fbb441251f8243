package lockapi_test

import (
	"context"
	"fmt"
)

// A program waits for a lock and shows its position in the queue. It can give up at any time.
func ExampleMutex_AcquireAsync() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)
	held, _ := client.Mutex("build").Acquire(ctx)

	pending := client.Mutex("build").AcquireAsync(ctx)
	defer pending.Cancel() // a no-op once Result has returned the grant
	position, err := pending.Position(ctx)
	fmt.Println("position", position, err)
	_ = held.Release(ctx)

	select {
	case <-pending.Done():
		grant, err := pending.Result()
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println("granted", grant.Name, grant.Release(ctx))
	case <-ctx.Done(): // or any other event
	}
	// Output:
	// position 1 <nil>
	// granted build <nil>
}
