// Command serve embeds a node that also serves clients: the lockd command, lockapi/remote, curl,
// Prometheus, and a browser at /ui.
//
//	go run ./examples/serve n1 /tmp/serve 127.0.0.1:7600
//	go run ./cmd/lockd run --endpoints 127.0.0.1:7600 demo -- echo "under a lock"
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: serve ID DIRECTORY LISTEN")
	}
	interrupt, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	s, err := server.Open(server.Config{
		Node: cluster.Config{ID: os.Args[1], DataDir: os.Args[2], Listen: os.Args[3], BootstrapExpect: 1},
	})
	must(err)
	fmt.Println("serving on", s.Addr())
	select {
	case <-interrupt.Done():
	case <-s.Node().Done(): // a failed disk, for example
		log.Fatal(s.Node().Err())
	}
	must(s.Close(context.Background())) // clients fail over to other nodes
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
