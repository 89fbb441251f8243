package etcd_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/transport/etcd"
)

// etcd's own client finds the node. Its package concurrency takes locks as it would from etcd.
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
		Protocols: []server.Protocol{etcd.Protocol{}},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Abort()

	if err := s.Node().WaitHealthy(context.Background()); err != nil {
		log.Fatal(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Addr().String()}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	list, err := client.MemberList(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for _, member := range list.Members {
		fmt.Println(member.Name)
	}
	// Output: a
}
