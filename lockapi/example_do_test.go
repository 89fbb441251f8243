package lockapi_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/lockapi"
)

func ExampleMutex_Do() {
	ctx := context.Background()
	client := open()
	defer client.Close(ctx)

	err := client.Mutex("invoice/17").Do(ctx, func(ctx context.Context, token lockapi.Token) error {
		fmt.Println("billing with a token:", token > 0)
		return ctx.Err() // ctx is canceled if the lock is lost
	})
	if errors.Is(err, lockapi.ErrLost) {
		fmt.Println("another process might have billed too")
	}
	fmt.Println(err)
	// Output:
	// billing with a token: true
	// <nil>
}
