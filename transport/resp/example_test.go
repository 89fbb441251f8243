package resp_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/transport/resp"
)

// Two owners compete for a lock with an ordinary Redis client.
func Example() {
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
		Protocols: []server.Protocol{resp.Protocol{}},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Abort()

	if err := s.Node().WaitHealthy(context.Background()); err != nil {
		log.Fatal(err)
	}
	client := redis.NewClient(&redis.Options{Addr: s.Addr().String()})
	defer client.Close()
	for _, owner := range []string{"first", "second"} {
		acquired, err := client.SetNX(context.Background(), "invoice/17", owner, time.Hour).Result()
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(owner, acquired)
	}
	// Output:
	// first true
	// second false
}
