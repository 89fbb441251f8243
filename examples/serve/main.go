// Command serve embeds a node that also serves clients: lockd run, lockapi/remote and curl.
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

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/web"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: serve ID DIRECTORY LISTEN")
	}
	interrupt, _ := signal.NotifyContext(context.Background(), os.Interrupt)
	port, err := transport.Listen(os.Args[3], transport.Options{})
	must(err)
	node, err := cluster.Open(cluster.Config{ID: os.Args[1], DataDir: os.Args[2], Port: port, BootstrapExpect: 1})
	must(err)
	clients, err := service.New(node, service.Options{})
	must(err)
	grpc := rpc.New(clients, rpc.Options{})
	http, err := web.New(clients, web.Options{})
	must(err)
	forGRPC, forHTTP := port.Listener(transport.GRPC), port.Listener(transport.HTTP) // accepts clients from here on
	go func() { must(grpc.Serve(forGRPC)) }()
	go func() { must(http.Serve(forHTTP)) }()
	fmt.Println("serving on", port.Addr())
	select {
	case <-interrupt.Done():
	case <-node.Done(): // a failed disk, for example
		log.Fatal(node.Err())
	}
	ctx := context.Background()
	_ = clients.Close(ctx)
	_ = grpc.Shutdown(ctx) // clients fail over to other nodes
	_ = http.Shutdown(ctx)
	must(node.Stop(ctx))
	must(port.Close())
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
