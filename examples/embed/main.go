// Command embed embeds a node. Three instances form a cluster, and each increments the number in a
// file 25 times. Run each in its own terminal, with every member in JOIN:
//
//	JOIN=127.0.0.1:7711,127.0.0.1:7712,127.0.0.1:7713
//	go run ./examples/embed n1 /tmp/n1 127.0.0.1:7711 $JOIN /tmp/counter
//	go run ./examples/embed n2 /tmp/n2 127.0.0.1:7712 $JOIN /tmp/counter
//	go run ./examples/embed n3 /tmp/n3 127.0.0.1:7713 $JOIN /tmp/counter
//
// The nodes also serve other programs, the dashboard at /ui, and the lockd command:
//
//	go run ./cmd/lockd doctor --endpoints $JOIN
//
// Off loopback, all of them need the same LOCKD_FLEET_KEY, from "openssl rand -base64 32".
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/lockapi"
)

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: embed ID DIRECTORY LISTEN JOIN,... COUNTER")
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3], strings.Split(os.Args[4], ","), os.Args[5]); err != nil {
		log.Fatal(err)
	}
}

func run(id, dir, listen string, members []string, counter string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	locks, err := server.Open(server.Config{
		Node: cluster.Config{
			ID: id, DataDir: dir, Listen: listen,
			Join: members, BootstrapExpect: 3, // all three addresses
			Logger: slog.Default(),
		},
		Key: []byte(os.Getenv("LOCKD_FLEET_KEY")),
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locks.Close(context.Background())) }()

	increment := func(context.Context, lockapi.Token) error {
		text, _ := os.ReadFile(counter)
		n, _ := strconv.Atoi(string(text)) // 0 if there is no file yet
		return os.WriteFile(counter, []byte(strconv.Itoa(n+1)), 0o600)
	}
	for range 25 {
		if err := locks.Client().Mutex("counter").Do(ctx, increment); err != nil {
			return err
		}
	}
	fmt.Println("done; Ctrl-C stops the node")
	select { // keep running: the other nodes need a quorum
	case <-ctx.Done():
		return nil
	case <-locks.Done(): // a failed disk, for example
		return locks.Err()
	}
}
