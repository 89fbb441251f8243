// Command scheduler starts a job every second in only one of its instances: the leader. The other
// instances show the current leader and wait to replace it. Run it in several terminals, each with
// its own name:
//
//	go run ./examples/scheduler local:///run/locks anna        # this host (Linux)
//	go run ./examples/scheduler lockd://127.0.0.1:7600 anna    # all clients of a cluster
//
// The next candidate takes over immediately after Ctrl-C, and within 10 s after a crash.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	_ "github.com/lockd-io/lockd/lockapi/local"  // local://
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: scheduler URL NAME")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := lockapi.Open(ctx, os.Args[1], lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for leader, err := range election.Observe(ctx, client, "scheduler", time.Second) {
			if err == nil {
				fmt.Printf("the leader is %q\n", leader.Candidate) // "" means no leader
			}
		}
	}()
	err = election.New(client, "scheduler", os.Args[2]).Run(ctx, schedule)
	closing, cancel := context.WithTimeout(context.Background(), 5*time.Second) // ctx has ended
	defer cancel()
	_ = client.Close(closing) // the next candidate takes over immediately
	if err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

// schedule runs while this process leads. Its context ends when leadership is lost or the process
// stops.
func schedule(ctx context.Context, token lockapi.Token) error {
	fmt.Println("leading with token", token)
	for job := 1; ; job++ {
		select {
		case <-time.After(time.Second):
			fmt.Println("job", job) // pass the token along, so the resource can reject a stale leader
		case <-ctx.Done():
			fmt.Println("no longer leading:", context.Cause(ctx))
			return nil
		}
	}
}
