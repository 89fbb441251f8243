// Command fleet is a service whose replicas share locks and elect a leader, without a server. The
// same program runs alone, or as the Deployment in kubernetes.yaml:
//
//	go run ./examples/fleet :8080
//	curl -X POST localhost:8080/invoices/17
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/cluster/fleet"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: fleet HOST:PORT")
	}
	if err := run(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(address string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	locks, err := fleet.Open(ctx, fleet.Config{
		Peers:  os.Getenv("LOCKD_PEERS"), // no peers and no key: alone
		Key:    []byte(os.Getenv("LOCKD_FLEET_KEY")),
		Listen: os.Getenv("LOCKD_LISTEN"), // needed only if replicas share a host
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locks.Leave(context.Background())) }()

	http.Handle("/debug/lockd/", locks.Handler()) // no authentication: do not route it to the public
	http.HandleFunc("POST /invoices/{id}", func(w http.ResponseWriter, r *http.Request) {
		invoice := "invoice/" + r.PathValue("id")
		err := locks.Mutex(invoice).Do(r.Context(), func(ctx context.Context, token lockapi.Token) error {
			_, err := fmt.Fprintln(w, "billed with fencing token", token)
			return err
		})
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	go func() { // Leave waits until schedule has returned
		err := election.New(locks.Client, "scheduler", locks.ID()).Run(ctx, schedule)
		if ctx.Err() == nil {
			log.Print(err)
		}
	}()

	server := &http.Server{Addr: address, ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-locks.Done():
		return locks.Err()
	case <-ctx.Done():
		draining, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return server.Shutdown(draining)
	}
}

// schedule runs on one replica at a time.
func schedule(ctx context.Context, token lockapi.Token) error {
	log.Print("leading with fencing token ", token)
	<-ctx.Done()
	return context.Cause(ctx)
}
