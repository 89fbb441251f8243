package mirror_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/transport/mirror"
)

// While the lock is held, "redis-cli HGETALL lockd:held:report" shows its holder and token. Put
// your server in URL: none listens at this one, but a published lock never waits for Redis.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "lockd-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	s, err := server.Open(server.Config{
		Node: cluster.Config{
			ID: "a", DataDir: dir, Listen: "127.0.0.1:0", BootstrapExpect: 1,
			BootstrapWait: time.Millisecond, // omit this outside a test
		},
		Protocols: []server.Protocol{
			mirror.Protocol{URL: "redis://127.0.0.1:1/0", Publish: []string{"*"}},
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close(ctx)

	grant, err := s.Client().Mutex("report").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer grant.Release(ctx)
	fmt.Println("holding", grant.Name)
	// Output: holding report
}
