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

// sessionOpeners is how many sessions are opened at a time.
const sessionOpeners = 500

// holdSessions opens clients with the default TTL that hold a lock each, and then prints a line.
// When its input ends, it prints how many were lost. It leaves the sessions to expire.
func holdSessions(ctx context.Context, e *bench.Env) error {
	endpoints := e.Flags.String("endpoints", "", "the nodes' `addresses`, separated by commas")
	sessions := e.Flags.Int("sessions", 1, "number of sessions")
	connections := e.Flags.Int("connections", 1, "number of connections that they share")
	if err := e.ParseFlags(); err != nil {
		return err
	}
	var backends []*remote.Backend
	for range *connections {
		b, err := remote.Open(strings.Split(*endpoints, ","), remote.Options{})
		if err != nil {
			return err
		}
		backends = append(backends, b)
	}
	grants := make([]*lockapi.Grant, *sessions)
	prefix := fmt.Sprintf("idle/%d/", os.Getpid())
	errs := make([]error, sessionOpeners)
	var openers sync.WaitGroup
	for k := range sessionOpeners {
		openers.Go(func() {
			for i := k; i < len(grants) && errs[k] == nil; i += sessionOpeners {
				b := backends[i*len(backends)/len(grants)]
				grants[i], errs[k] = holdInNewSession(ctx, b, prefix+strconv.Itoa(i))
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

func holdInNewSession(ctx context.Context, b *remote.Backend, name string) (*lockapi.Grant, error) {
	client, err := lockapi.New(b, lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	return client.Mutex(name).Acquire(ctx)
}
