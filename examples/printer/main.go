// Command printer prints on whichever of two printers becomes free first, and shows its position in
// both queues while it waits. Run it in three terminals simultaneously:
//
//	go run ./examples/printer local:///dev/shm/locks 20       # 20 pages; this host (Linux)
//	go run ./examples/printer lockd://127.0.0.1:7600 20       # all clients of a cluster
//
// Ctrl-C leaves the queues or stops printing.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local"  // local://
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: printer URL PAGES")
	}
	pages, err := strconv.Atoi(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	client, err := lockapi.Open(ctx, os.Args[1], lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	err = printOnAny(ctx, client, pages)
	closing, cancel := context.WithTimeout(context.Background(), 5*time.Second) // ctx may have ended
	defer cancel()
	_ = client.Close(closing) // removes this process from the queues, if the service responds
	if err != nil {
		log.Fatal(err)
	}
}

// printOnAny waits for both printers and uses the first one granted.
func printOnAny(ctx context.Context, client *lockapi.Client, pages int) error {
	left := client.Mutex("printer/left").AcquireAsync(ctx)
	right := client.Mutex("printer/right").AcquireAsync(ctx)
	for {
		select {
		case <-left.Done():
			right.Cancel() // leaves the queue, or releases the printer if it was granted too
			return printOn(ctx, left, pages)
		case <-right.Done():
			left.Cancel()
			return printOn(ctx, right, pages)
		case <-time.After(time.Second):
			first, _ := left.Position(ctx) // 0 if it no longer waits, or after an error
			second, _ := right.Position(ctx)
			fmt.Printf("waiting: number %d for the left printer, number %d for the right one\n", first, second)
		}
	}
}

func printOn(ctx context.Context, granted *lockapi.Pending, pages int) error {
	grant, err := granted.Result()
	if err != nil {
		return err
	}
	for page := range pages {
		select {
		case <-time.After(time.Second / 2):
			fmt.Printf("%s: page %d of %d\n", grant.Name, page+1, pages)
		case <-grant.Done(): // lock lost: another process might be printing
			return grant.Err()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
