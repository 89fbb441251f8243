// Command farm coordinates a build farm: it reserves a license and devices for each build, and
// hands them to a JavaScript worker. The same source runs in farm_test.go, alone on a laptop, and
// as the StatefulSet in kubernetes.yaml. On a laptop:
//
//	export LOCKD_FLEET_KEY="$(openssl rand -base64 32)" LOCKD_DATA_DIR=/tmp/farm
//	lockd cert client --name worker --out /tmp/farm-worker --endpoints 127.0.0.1:7600
//	go run ./examples/farm -alone :8080 &
//	env -u LOCKD_FLEET_KEY LOCKD_CONFIG=/tmp/farm-worker node examples/farm/worker.mjs &
//	curl -X POST 'localhost:8080/builds/17?devices=2'
//	lockd hold freeze --wait 1m    # no build starts until "lockd free freeze"
package main

import (
	"bytes"
	"context"
	"encoding/json"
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
	"github.com/lockd-io/lockd/lockapi/capability"
)

func main() {
	log.SetFlags(log.LstdFlags | log.Lmicroseconds)
	alone := flag.Bool("alone", false, "share no locks with other coordinators")
	workers := flag.String("workers", "http://localhost:8081", "send builds to this `URL`")
	flag.Parse()
	if flag.NArg() != 1 {
		log.Fatal("usage: farm [-alone] [-workers URL] HOST:PORT")
	}
	if err := run(config(*alone), flag.Arg(0), *workers); err != nil {
		log.Fatal(err)
	}
}

// config is the same in tests, on a laptop and in production, so all three refuse the same things.
func config(alone bool) fleet.Config {
	return fleet.Config{
		Join:        strings.Split(os.Getenv("LOCKD_PEERS"), ","),
		Key:         []byte(os.Getenv("LOCKD_FLEET_KEY")),
		Name:        os.Getenv("LOCKD_FLEET_NAME"),
		Zone:        os.Getenv("NODE_NAME"),
		Listen:      os.Getenv("LOCKD_LISTEN"),
		DataDir:     os.Getenv("LOCKD_DATA_DIR"),
		AwaitBackup: os.Getenv("LOCKD_AWAIT_BACKUP") == "true",
		Alone:       alone,
		Logger:      slog.Default(),

		// Without a DataDir, Open then fails, instead of the first build.
		Client: lockapi.Options{Require: capability.Set{Detach: true, Values: true}},
	}
}

func run(c fleet.Config, address, workers string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	replica, err := fleet.Open(ctx, c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, replica.Close(context.Background())) }()

	f := &farm{locks: replica.Client(), enqueue: postTo(workers)}
	go f.campaign(ctx, replica.ID()) // Close waits for the leader's work, and for the job's
	go f.locks.Job("cleanup", cleanupSpec).Run(ctx, f.clean)

	mux := http.NewServeMux()
	mux.Handle("/debug/lockd/", replica.Handler())
	mux.HandleFunc("POST /builds/{id}", f.serveBuild)
	server := &http.Server{Addr: address, Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-replica.Done():
		return replica.Err()
	case <-ctx.Done():
		draining, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		return server.Shutdown(draining)
	}
}

// postTo returns the smallest possible queue: a worker accepts each build, and keeps it in memory.
// If that worker dies, the build is lost, and its locks stay held for ticketMaxHold.
// docs/guide/queues.md shows queues that redeliver.
func postTo(url string) func(context.Context, build) error {
	// With a connection for each build, a worker that is shutting down gets no more of them.
	client := &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	return func(ctx context.Context, b build) error {
		body, err := json.Marshal(b)
		if err != nil {
			return err
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusAccepted {
			return fmt.Errorf("the worker has responded with %s", response.Status)
		}
		return nil
	}
}
