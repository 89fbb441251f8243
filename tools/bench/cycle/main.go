// Command cycle is the Go client of the benchmark failover, which builds it against each source
// tree. For each line of input, it acquires and releases a lock, and prints a line: an empty one,
// or the error.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
)

func main() {
	if err := run(context.Background(), strings.Split(os.Args[1], ",")); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, endpoints []string) error {
	nodes, err := remote.Open(endpoints, remote.Options{})
	if err != nil {
		return err
	}
	client, err := lockapi.New(nodes, lockapi.Options{})
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		grant, err := client.Mutex("go").Acquire(ctx)
		if err == nil {
			err = grant.Release(ctx)
		}
		if err != nil {
			fmt.Printf("%q", err)
		}
		fmt.Println()
	}
	return client.Close(ctx)
}
