package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// holdSessions opens clients with the default TTL that hold a lock each, and then prints a line.
// When its input ends, it prints how many were lost. It leaves the sessions to expire.
func holdSessions(ctx context.Context, e *bench.Env) error {
	endpoints := e.Flags.String("endpoints", "", "the nodes' `addresses`, separated by commas")
	sessions := e.Flags.Int("sessions", 1, "number of sessions")
	connections := e.Flags.Int("connections", 1, "number of connections that they share")
	parallel := e.Flags.Int("openers", 500, "number of sessions that are opened at a time")
	credentials := e.Flags.String("credentials", "", "`directory` with the certificates, if the nodes use TLS")
	if err := e.ParseFlags(); err != nil {
		return err
	}
	var options remote.Options
	if *credentials != "" {
		options.TLS = credentialsOf(*credentials, "bench")
	}
	backends := make([]func() (*remote.Backend, error), *connections)
	for i := range backends { // on first use, or all would dial at once
		backends[i] = sync.OnceValues(func() (*remote.Backend, error) {
			return remote.Open(strings.Split(*endpoints, ","), options)
		})
	}
	grants := make([]*lockapi.Grant, *sessions)
	prefix := fmt.Sprintf("idle/%d/", os.Getpid())
	errs := make([]error, *parallel)
	var openers sync.WaitGroup
	for k := range *parallel {
		openers.Go(func() {
			for i := k; i < len(grants) && errs[k] == nil; i += *parallel {
				connect := backends[i*len(backends)/len(grants)]
				grants[i], errs[k] = holdInNewSession(ctx, connect, prefix+strconv.Itoa(i))
			}
		})
	}
	openers.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	fmt.Println("ready")
	_, err := io.Copy(io.Discard, os.Stdin)
	lost := 0
	for _, g := range grants {
		if !g.Valid() {
			lost++
		}
	}
	fmt.Println(lost)
	return err
}

func holdInNewSession(
	ctx context.Context, connect func() (*remote.Backend, error), name string,
) (*lockapi.Grant, error) {
	b, err := connect()
	if err != nil {
		return nil, err
	}
	client, err := lockapi.New(b, lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	return client.Mutex(name).Acquire(ctx)
}
