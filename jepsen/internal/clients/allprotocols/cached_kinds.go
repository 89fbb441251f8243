package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
	_ "github.com/lockd-io/lockd/lockapi/local" // local://
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	// firstCacher is the number of the first caching client.
	firstCacher = 100
	// cachersEach is the number of caching clients of each kind, and so of each paused process.
	cachersEach = 2
)

// A target is the service that caching clients use: a cluster, or else a lock directory.
type target struct {
	endpoints []string
	files     certs.Files
	dir       string
}

func (t target) open(ctx context.Context, o lockapi.Options) (*lockapi.Client, func(), error) {
	if t.dir != "" {
		client, err := lockapi.Open(ctx, "local://"+t.dir, o)
		return client, func() {}, err
	}
	backend, err := remote.Open(t.endpoints, remote.Options{TLS: t.files})
	if err != nil {
		return nil, nil, err
	}
	client, err := lockapi.New(backend, o)
	return client, func() { _ = backend.Close() }, err
}

// openInNode is an opener for clients of the embedded node.
func (w *world) openInNode(_ context.Context, o lockapi.Options) (*lockapi.Client, func(), error) {
	node := w.embedded.Load()
	if node == nil {
		return nil, nil, errors.New("the embedded node has not started")
	}
	client, err := lockapi.New(node.Backend(), o)
	return client, func() {}, err
}

// A cacherKind says where caching clients run, and with which TTL.
type cacherKind struct {
	by   string // their name in the trace
	ttl  time.Duration
	open opener // nil if they run in a child process, which is paused and killed
}

// runCachers runs the caching clients of every selected kind until ctx ends.
func (w *world) runCachers(ctx context.Context, service target, seed uint64) error {
	kinds := []cacherKind{
		{"lockapi, cached and paused", longTTL, nil},
		{"lockapi, cached and paused, with a short TTL", ttl, nil},
		{"lockapi, cached", longTTL, service.open},
		{"lockapi, cached in a node", ttl, w.openInNode},
	}
	var working sync.WaitGroup
	failed := make([]error, len(kinds))
	for i, kind := range kinds {
		if !w.match.MatchString(kind.by) || len(w.quiet) == 0 {
			continue
		}
		first := cacher{
			recorder: w, number: firstCacher + i*cachersEach, by: kind.by, ttl: kind.ttl, open: kind.open, quiet: w.quiet,
		}
		if kind.open == nil {
			working.Go(func() { failed[i] = w.supervise(ctx, &first, service, seed) })
			continue
		}
		if service.dir == "" { // only a cluster has the other protocols' clients
			first.busy = w.names
		}
		working.Go(func() { runEach(ctx, &first, seed) })
	}
	working.Wait()
	return errors.Join(failed...)
}

// runEach runs cachersEach clients like first, with successive numbers. Each has two of the names.
func runEach(ctx context.Context, first *cacher, seed uint64) {
	names := first.quiet
	var working sync.WaitGroup
	for i := range cachersEach {
		c := *first
		c.number += i
		c.rng = rand.New(rand.NewPCG(seed, uint64(c.number)))
		c.quiet = []string{names[c.number%len(names)], names[(c.number+2)%len(names)]}
		working.Go(func() { c.run(ctx) })
	}
	working.Wait()
}
