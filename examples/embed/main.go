// Command embed embeds a node. Three instances form a cluster and take turns incrementing the
// number in a file, up to 75. Run each in its own terminal:
//
//	go run ./examples/embed n1 /tmp/n1 127.0.0.1:7710 127.0.0.1:7710 /tmp/counter
//	go run ./examples/embed n2 /tmp/n2 127.0.0.1:7720 127.0.0.1:7710 /tmp/counter
//	go run ./examples/embed n3 /tmp/n3 127.0.0.1:7730 127.0.0.1:7710 /tmp/counter
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi"
)

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: embed ID DIRECTORY LISTEN JOIN,... COUNTER")
	}
	id := os.Args[1]
	dir := os.Args[2]
	listen := os.Args[3]
	join := strings.Split(os.Args[4], ",")
	node, err := cluster.Open(cluster.Config{ID: id, DataDir: dir, Listen: listen, Join: join, BootstrapExpect: 3})
	must(err)
	defer node.Close(context.Background())
	client, err := lockapi.New(node.Backend(), lockapi.Options{})
	must(err)
	for range 25 {
		grant, err := client.Mutex("counter").Acquire(context.Background())
		must(err)
		text, _ := os.ReadFile(os.Args[5])
		n, _ := strconv.Atoi(string(text)) // 0 if there is no file yet
		must(os.WriteFile(os.Args[5], []byte(strconv.Itoa(n+1)), 0o600))
		must(grant.Release(context.Background())) // fails if the lock was lost
	}
	log.Print("done; Ctrl-C stops the node")
	interrupt, _ := signal.NotifyContext(context.Background(), os.Interrupt)
	<-interrupt.Done() // keep running: the other nodes need a quorum
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
