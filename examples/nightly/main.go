// Command nightly writes a report exactly once, however many instances start: the first writes it,
// and the rest wait and then find it. The URL selects the scope of the lock:
//
//	go run ./examples/nightly mem://demo /tmp/report.1              # this process, for tests
//	go run ./examples/nightly local:///dev/shm/locks /tmp/report.2  # this host (Linux)
//	go run ./examples/nightly lockd://127.0.0.1:7600 /tmp/report.3  # a cluster ("make run")
//
// Run one of the last two in two terminals simultaneously.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local"  // local://
	_ "github.com/lockd-io/lockd/lockapi/mem"    // mem://
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: nightly URL FILE")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute) // covers the acquire and the release
	defer cancel()
	client, err := lockapi.Open(ctx, os.Args[1], lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	grant, err := client.Mutex("nightly-report").Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if err := write(ctx, grant, os.Args[2]); err != nil {
		log.Fatal(err) // the lock is released within 10 s of the process exiting
	}
	if err := errors.Join(grant.Release(ctx), client.Close(ctx)); err != nil {
		log.Fatal(err)
	}
}

// write writes the report to the file, unless another process already has.
func write(ctx context.Context, grant *lockapi.Grant, file string) error {
	if _, err := os.Stat(file); err == nil {
		fmt.Println("another process has written", file)
		return nil
	}
	fmt.Println("working on", file)
	held, cancel := grant.Context(ctx)
	defer cancel()
	text, err := report(held)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file+".new", []byte(text), 0o644); err != nil {
		return err
	}
	// If the process is paused right after this check, it can overwrite another process's report.
	// That is harmless here. Where it is not, the resource must check the fencing token: see
	// ../payment.
	if !grant.Valid() {
		return lockapi.ErrLost
	}
	if err := os.Rename(file+".new", file); err != nil {
		return err
	}
	fmt.Println("wrote", file)
	return nil
}

// report simulates slow work. It stops early if ctx ends, which means that the lock was lost.
func report(ctx context.Context) (string, error) {
	select {
	case <-time.After(time.Second):
		return "42 orders\n", nil
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}
