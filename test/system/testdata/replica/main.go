// Command replica is an application that only takes locks, elects a leader and runs jobs. It builds
// with the previous release too. Its replicas share the working directory, where they record their
// work. It exits with 1 as soon as a call fails, it loses a lock, or another replica has that too.
//
//	replica ADDRESS TTL
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/cluster/fleet"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
)

func main() {
	address := os.Args[1]
	ttl, err := time.ParseDuration(os.Args[2])
	check(err)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	replica, err := fleet.Open(ctx, fleet.Config{
		Discover: discover, Key: []byte(strings.Repeat("k", 32)), Listen: address, Client: lockapi.Options{TTL: ttl},
	})
	check(err)
	client := replica.Client()
	own, err := client.Mutex(address).Acquire(ctx)
	check(err)

	var work sync.WaitGroup
	untilStopped := func(do func() error) {
		work.Go(func() {
			for ctx.Err() == nil {
				if err := do(); ctx.Err() == nil {
					check(err)
				}
			}
		})
	}
	untilStopped(func() error { return client.Mutex("counter").Do(ctx, count) })
	untilStopped(func() error { return election.New(client, "leader", address).Run(ctx, lead(ctx)) })
	for attempts := range 2 {
		name := fmt.Sprint("job", attempts)
		spec := job.Spec{Schedule: job.Every(2 * time.Second), TZ: "UTC", Attempts: attempts}
		untilStopped(func() error {
			return client.Job(name, spec).Run(ctx, func(run context.Context, _ lockapi.Token) error {
				record(name, lockapi.SlotOf(run).Unix())
				return nil
			})
		})
	}
	for replica.Ready() != nil {
		time.Sleep(10 * time.Millisecond)
	}
	status, err := replica.Admin().Status(ctx)
	check(err)
	record("clusters", status.ClusterID)
	fmt.Println("ready")

	select {
	case <-own.Done():
	case <-ctx.Done():
	}
	work.Wait()
	check(own.Err())
	check(own.Release(context.Background()))
	check(replica.Close(context.Background()))
}

func discover(context.Context) ([]string, error) {
	addresses, err := os.ReadFile("replicas")
	return strings.Fields(string(addresses)), err
}

func count(_ context.Context, token lockapi.Token) error {
	check(os.Mkdir("counting", 0o700))
	record("counter", uint64(token))
	time.Sleep(2 * time.Millisecond)
	check(os.Remove("counting"))
	return nil
}

// lead returns the work of a leader, which must last until the replica stops.
func lead(running context.Context) func(context.Context, lockapi.Token) error {
	return func(ctx context.Context, token lockapi.Token) error {
		check(os.Mkdir("leading", 0o700))
		record("leader", uint64(token))
		<-ctx.Done()
		if running.Err() == nil {
			check(context.Cause(ctx))
		}
		return os.Remove("leading")
	}
}

// record appends a line to a file.
func record(file string, line any) {
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	check(err)
	_, err = fmt.Fprintln(f, line)
	check(err)
	check(f.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
