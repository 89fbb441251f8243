// Command billing is the service that docs/tutorial.md builds. Its replicas elect a leader, run a
// scheduled job, and fence their writes to invoices.txt in the current directory. To run it alone:
//
//	go run ./examples/billing -alone
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/cluster/fleet"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
)

func main() {
	alone := flag.Bool("alone", false, "share no locks with other processes")
	flag.Parse()
	log.SetFlags(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	replica, err := fleet.Open(ctx, fleet.Config{
		Join:   strings.Split(os.Getenv("LOCKD_PEERS"), ","),
		Key:    []byte(os.Getenv("LOCKD_FLEET_KEY")),
		Listen: os.Getenv("LOCKD_LISTEN"),
		Alone:  *alone,
	})
	if err != nil {
		log.Fatal(err)
	}

	go replica.Client().Job("report", reportSpec).Run(ctx, sendReport)
	for {
		err := election.New(replica.Client(), "invoicer", replica.ID()).Run(ctx, lead)
		if ctx.Err() != nil {
			break // a signal has ended the campaign
		}
		if errors.Is(err, lockapi.ErrClosed) {
			log.Fatal(err) // this replica can never lead again
		}
		log.Println("invoicing has failed:", err)
		time.Sleep(time.Second) // another replica leads meanwhile
	}

	if err := replica.Close(context.Background()); err != nil {
		log.Fatal(err)
	}
	log.Println("left the fleet")
}
