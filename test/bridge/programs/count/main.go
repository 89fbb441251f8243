// Command count appends its tokens to a file under a lock. The environment selects the backend.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/etcd"   // etcd://
	_ "github.com/lockd-io/lockd/lockapi/local"  // local://
	_ "github.com/lockd-io/lockd/lockapi/redis"  // redis://
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
)

func main() {
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "", lockapi.Options{TTL: 2 * time.Minute})
	check(err)
	for range 20 {
		permit, err := client.Semaphore("workers", 2).Acquire(ctx, 1)
		check(err)
		grant, err := client.Mutex("ledger").Acquire(ctx)
		check(err)
		tokens, err := os.ReadFile(os.Args[1])
		check(err)
		check(os.WriteFile(os.Args[1], fmt.Appendf(tokens, "%d\n", grant.Token), 0o600))
		check(grant.Release(ctx))
		check(permit.Release(ctx))
	}
	check(client.Close(ctx))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
