// Command twobackends adds this host's data to an archive that several hosts share. It needs two
// locks, or neither: one excludes local programs that would change the data, and one excludes other
// hosts that would write the archive. They live in different lock services:
//
//	go run ./examples/twobackends local:///dev/shm/locks lockd://127.0.0.1:7600 /tmp/archive
//
// Run it in two terminals, using a different local directory to simulate another host ("make run"
// starts a cluster).
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local" // local://
	"github.com/lockd-io/lockd/lockapi/manager"
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: twobackends URL-OF-MACHINE URL-OF-CLUSTER ARCHIVE")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	machine, err := lockapi.Open(ctx, os.Args[1], lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	cluster, err := lockapi.Open(ctx, os.Args[2], lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	if err := backup(ctx, machine, cluster, os.Args[3]); err != nil {
		log.Fatal(err) // held locks are released within 10 s of the process exiting
	}
	if err := errors.Join(machine.Close(ctx), cluster.Close(ctx)); err != nil {
		log.Fatal(err)
	}
}

func backup(ctx context.Context, machine, cluster *lockapi.Client, archive string) error {
	locks := manager.New()
	if err := errors.Join( // services are locked in name order, so programs cannot deadlock
		locks.Register("data", manager.Service{Name: "1 machine", Client: machine}, lockapi.Exclusive("data")),
		locks.Register("archive", manager.Service{Name: "2 cluster", Client: cluster}, lockapi.Exclusive("archive")),
	); err != nil {
		return err
	}
	hold, err := locks.AcquireAll(ctx, "data", "archive")
	if err != nil {
		return err // neither is held
	}
	content, err := os.ReadFile(archive)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	number := 1 + bytes.Count(content, []byte("\n"))
	fmt.Println("writing backup", number)
	select {
	case <-time.After(time.Second): // simulates slow work
	case <-hold.Done():
	}
	if err := hold.Err(); err != nil { // one of the locks was lost, which has cut the work short
		return err
	}
	file, err := os.OpenFile(archive, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(file, "backup %d\n", number)
	return errors.Join(err, file.Close(), hold.Release(ctx)) // lockapi.ErrLost if a lock was lost first
}
