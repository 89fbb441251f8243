package server_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
)

// A cluster of one node. For three, give each its own ID, directory and address, the same Key, a
// BootstrapExpect of 3, and all three addresses in Join.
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
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close(context.Background())

	ctx := context.Background()
	grant, err := s.Client().Mutex("invoice/17").Acquire(ctx) // waits for the cluster to form
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("acquired")
	if err := grant.Release(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: acquired
}

func ExampleServer_Handler() {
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
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close(context.Background())

	mux := http.NewServeMux()
	mux.Handle("/debug/lockd/", s.Handler())

	response := httptest.NewRecorder()
	mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/debug/lockd/healthz", nil))
	fmt.Println(response.Code)
	// Output: 200
}
