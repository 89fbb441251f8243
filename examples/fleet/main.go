// Command fleet is a service whose replicas share locks and elect a leader, without a server. The
// same program runs alone, as the Deployment in kubernetes.yaml, or as the StatefulSet in
// kubernetes-volumes.yaml:
//
//	go run ./examples/fleet -alone :8080
//	curl -X POST localhost:8080/invoices/17
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net/http"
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
	log.SetFlags(log.LstdFlags | log.Lmicroseconds)
	alone := flag.Bool("alone", false, "share no locks with other replicas")
	public := flag.Bool("public", false, "show metrics and all locks to every client of HOST:PORT")
	flag.Parse()
	if flag.NArg() != 1 {
		log.Fatal("usage: fleet [-alone] [-public] HOST:PORT")
	}
	if err := run(flag.Arg(0), *alone, *public); err != nil {
		log.Fatal(err)
	}
}

func run(address string, alone, public bool) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	locks, err := fleet.Open(ctx, fleet.Config{
		Join:        strings.Split(os.Getenv("LOCKD_PEERS"), ","),
		Key:         []byte(os.Getenv("LOCKD_FLEET_KEY")),
		Name:        os.Getenv("LOCKD_FLEET_NAME"), // keeps staging and production apart
		Zone:        os.Getenv("NODE_NAME"),        // spreads the voters over hosts
		Listen:      os.Getenv("LOCKD_LISTEN"),     // needed only if replicas share a host's address
		DataDir:     os.Getenv("LOCKD_DATA_DIR"),   // without one, the state ends with the last replica
		AwaitBackup: os.Getenv("LOCKD_AWAIT_BACKUP") == "true",
		Alone:       alone,
		Logger:      slog.Default(),

		PolicyFile:    os.Getenv("LOCKD_POLICY"),
		PublicHandler: public,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locks.Close(context.Background())) }()

	go campaign(ctx, locks) // Close waits until schedule has returned

	server := &http.Server{Addr: address, Handler: routes(locks), ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-locks.Done():
		return locks.Err()
	case <-ctx.Done():
		draining, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		return server.Shutdown(draining)
	}
}

func routes(locks *fleet.Replica) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/debug/lockd/", locks.Handler()) // readyz and healthz
	mux.HandleFunc("GET /prices", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "10 EUR a month") // takes no lock, so it works without a quorum
	})
	mux.HandleFunc("POST /invoices/{id}", func(w http.ResponseWriter, r *http.Request) {
		lock := locks.Client().Mutex("invoice/" + r.PathValue("id"))
		grant, err := lock.WithWait(5 * time.Second).Acquire(r.Context())
		if err != nil {
			slog.Info("not billed", "error", err) // it says what the fleet is waiting for
			http.Error(w, "try again later", http.StatusServiceUnavailable)
			return
		}
		if err := grant.Do(r.Context(), bill); err != nil {
			slog.Error("perhaps billed", "error", err) // bill has failed, or the lock was lost under it
			http.Error(w, "check the invoice before you try again", http.StatusInternalServerError)
			return
		}
		fmt.Fprintln(w, "billed with fencing token", grant.Token)
	})
	return mux
}

// bill runs on one replica at a time for each invoice. The timer stands for the work.
func bill(ctx context.Context, token lockapi.Token) error {
	slog.Info("billing", "token", token)
	defer slog.Info("stopped billing", "token", token)
	select {
	case <-time.After(20 * time.Millisecond):
		return nil
	case <-ctx.Done(): // the lock is lost, or the client has disconnected
		return context.Cause(ctx)
	}
}

// campaign keeps this replica a candidate until it shuts down. Run campaigns again after a lost
// leadership, but it returns when schedule fails.
func campaign(ctx context.Context, locks *fleet.Replica) {
	for {
		err := election.New(locks.Client(), "scheduler", locks.ID()).Run(ctx, schedule)
		if ctx.Err() != nil || errors.Is(err, lockapi.ErrClosed) {
			return
		}
		slog.Error("the scheduler has failed", "error", err)
		time.Sleep(time.Second) // another replica leads meanwhile
	}
}

// schedule runs on one replica at a time.
func schedule(ctx context.Context, token lockapi.Token) error {
	slog.Info("scheduling", "token", token)
	defer slog.Info("stopped scheduling", "token", token)
	for {
		select {
		case <-time.After(time.Second):
			// One step of your work: pass it ctx and token, and return its error.
		case <-ctx.Done(): // the leadership is lost, or the replica is shutting down
			return context.Cause(ctx)
		}
	}
}
