package server_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A node serves a client that could be in another process.
func Example() {
	dir, err := os.MkdirTemp("", "lockd-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	s, err := server.Open(server.Config{
		Node: cluster.Config{ID: "a", DataDir: dir, Listen: "127.0.0.1:0", BootstrapExpect: 1},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close(context.Background())

	ctx := context.Background()
	connection, err := remote.Open([]string{s.Addr().String()}, remote.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	client, err := lockapi.New(connection, lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)
	grant, err := client.Mutex("invoice/17").Acquire(ctx)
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
		Node: cluster.Config{ID: "a", DataDir: dir, Listen: "127.0.0.1:0", BootstrapExpect: 1},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close(context.Background())

	mux := http.NewServeMux()
	mux.Handle("/debug/lockd/", http.StripPrefix("/debug/lockd", s.Handler()))

	response := httptest.NewRecorder()
	mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/debug/lockd/healthz", nil))
	fmt.Println(response.Code)
	// Output: 200
}
