package backend_test

import (
	"context"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// auditing is a Backend that prints each acquire that it passes to another Backend.
type auditing struct{ backend.Backend }

func (a auditing) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpAcquire {
		for _, spec := range c.Specs {
			fmt.Println("acquire", spec.Name)
		}
	}
	return a.Backend.Do(ctx, c)
}

// A client works with any Backend, such as one that wraps another.
func Example() {
	b := auditing{mem.New()}
	defer b.Close()

	ctx := context.Background()
	client, err := lockapi.New(b, lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	grant, err := client.Mutex("invoices/2024").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer grant.Release(ctx)
	// Output:
	// acquire invoices/2024
}
