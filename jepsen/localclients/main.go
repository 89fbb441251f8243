// Command localclients is one of several processes whose clients share the locks of a
// directory, for tests that kill and stop such processes. It writes each operation when
// it is called, and again when it is answered, so that a process that is killed leaves
// its history. history.LoadEach reads it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/local" // local://
)

func main() {
	load := workload.Load{
		Time: time.Hour, TTL: 200 * time.Millisecond, Wait: 50 * time.Millisecond,
		Rest: time.Millisecond, RenameEvery: 200 * time.Millisecond,
		// Longer than the suite waits for a response: a client that gave up first would hide a hang.
		Timeout: 2 * time.Minute,
	}
	dir := flag.String("dir", "", "directory of the locks")
	kind := flag.String("workload", "mixed", "what the clients do")
	flag.IntVar(&load.Clients, "clients", 1, "number of clients")
	flag.Uint64Var(&load.Seed, "seed", 1, "seed of the random choices")
	flag.Parse()
	if err := run(*dir, *kind, &load); err != nil {
		fmt.Fprintln(os.Stderr, "localclients:", err)
		os.Exit(1)
	}
}

// run runs the clients until SIGTERM, which all processes have to get at the same time:
// nothing may be held after that. Their history goes to the standard output.
func run(dir, kind string, load *workload.Load) error {
	ctx, done := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer done()
	if load.Names = workload.Names(kind, ""); load.Names == nil {
		return fmt.Errorf("there is no workload %q", kind)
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
	var lost error // set by the recorder, which makes one call at a time
	record := history.RecordEach(func(o history.Op) {
		if err := history.Save(os.Stdout, history.History{o}); err != nil {
			lost = err
		}
	})
	err = load.Run(ctx, record)
	if err == nil {
		err = load.AwaitNoHolders(context.WithoutCancel(ctx))
	}
	return errors.Join(err, lost, b.Close())
}
