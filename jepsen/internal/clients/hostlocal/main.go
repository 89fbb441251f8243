// Command hostlocal runs clients against a shared lock directory, for tests that kill and stop
// such processes. It writes each operation at the call and again at the return, so the history
// survives a kill. history.LoadEach reads the output.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/leftover"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/local" // local://
)

func main() {
	load := workload.Load{
		Time: time.Hour, Wait: 50 * time.Millisecond,
		Rest: time.Millisecond, RenameEvery: 200 * time.Millisecond,
		// Longer than the suite waits for a response: a client that gave up first would hide a
		// hang.
		Timeout: 2 * time.Minute,
	}
	dir := flag.String("dir", "", "lock directory")
	kind := flag.String("workload", "mixed", "workload to run")
	flag.IntVar(&load.Clients, "clients", 1, "number of clients")
	flag.DurationVar(&load.TTL, "ttl", time.Second, "how long a paused waiter keeps a grant")
	flag.Uint64Var(&load.Seed, "seed", 1, "random seed")
	lists := flag.Bool("leftovers", false, "run no clients, and print the holders that remain as JSON")
	flag.Parse()
	var err error
	if *lists {
		err = printLeftovers(*dir, 10*load.TTL)
	} else {
		err = run(*dir, *kind, &load)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "localclients:", err)
		os.Exit(1)
	}
}

func printLeftovers(dir string, patience time.Duration) error {
	ctx := context.Background()
	b, err := backend.Open(ctx, "local://"+dir)
	if err != nil {
		return err
	}
	defer b.Close()
	left, err := leftover.Await(ctx, b, patience, leftover.None)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(left)
}

// run runs the clients until SIGTERM and writes their history to standard output. All processes
// must be signaled together, because run then waits until no lock is held.
func run(dir, kind string, load *workload.Load) error {
	ctx, done := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer done()
	load.Names = workload.Names(kind, "")
	if load.Names == nil {
		return fmt.Errorf("unknown workload %q", kind)
	}
	url := "local://" + dir
	b, err := backend.Open(ctx, url)
	for errors.Is(err, lockapi.ErrUnavailable) && ctx.Err() == nil { // the disk is full
		time.Sleep(time.Millisecond)
		b, err = backend.Open(ctx, url)
	}
	if err != nil {
		return err
	}
	load.Backends = []backend.Backend{b}
	var lost error // set by the recorder, which serializes its callbacks
	record := history.RecordEach(func(o history.Op) {
		if err := history.Save(os.Stdout, history.History{o}); err != nil {
			lost = err
		}
	})
	err = load.Run(ctx, record)
	if err == nil {
		err = load.AwaitNoHolders(context.WithoutCancel(ctx))
	}
	if errors.Is(err, workload.ErrNoResponse) {
		err = nil // another process can be paused while it has the state locked
	}
	return errors.Join(err, lost, b.Close())
}
