package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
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
	// A long pause outlasts a recall that arrives in its first second, but not a session with
	// longTTL.
	longPauseMin, longPauseMax = 6 * time.Second, 7 * time.Second
	// runMin: a process runs for up to three times this long between two pauses.
	runMin = 2 * time.Second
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

// runCachers runs the caching clients until ctx ends: some in this process, and some in processes
// that are paused and killed.
func (w *world) runCachers(ctx context.Context, service target, seed uint64) error {
	var working sync.WaitGroup
	var failed [2]error
	for i, kind := range []struct {
		by   string
		ttl  time.Duration
		open opener // nil for a process of its own
	}{
		{"lockapi, cached and paused", longTTL, nil},
		{"lockapi, cached and paused, with a short TTL", ttl, nil},
		{"lockapi, cached", longTTL, service.open},
		{"lockapi, cached in a node", ttl, w.openInNode},
	} {
		c := cacher{
			recorder: w, number: firstCacher + i*cachersEach, by: kind.by, ttl: kind.ttl, open: kind.open, quiet: w.quiet,
		}
		switch {
		case !w.match.MatchString(kind.by) || len(w.quiet) == 0:
		case kind.open == nil:
			working.Go(func() { failed[i] = w.supervise(ctx, &c, service, seed) })
		default:
			if service.dir == "" {
				c.busy = w.namesFor(way{on: everything})
			}
			working.Go(func() { runEach(ctx, &c, seed) })
		}
	}
	working.Wait()
	return errors.Join(failed[:]...)
}

// runEach runs cachersEach clients like first, with successive numbers. Each has two of the names.
func runEach(ctx context.Context, first *cacher, seed uint64) {
	var working sync.WaitGroup
	for i := range cachersEach {
		c := *first
		c.number += i
		c.rng = rand.New(rand.NewPCG(seed, uint64(c.number)))
		c.quiet = []string{c.quiet[c.number%len(c.quiet)], c.quiet[(c.number+2)%len(c.quiet)]}
		working.Go(func() { c.run(ctx) })
	}
	working.Wait()
}

// A message is one line from a process of caching clients to its parent. One field is set.
type message struct {
	Attempt *history.Attempt `json:",omitempty"`
	Event   *history.Event   `json:",omitempty"`
	// Stops means that the process is about to stop itself. The parent resumes or kills it.
	Stops bool `json:",omitempty"`
}

// supervise runs clients like first in one process after another, until ctx ends.
func (w *world) supervise(ctx context.Context, first *cacher, service target, seed uint64) error {
	self, err := os.Executable()
	rng := rand.New(rand.NewPCG(seed, uint64(first.number)))
	for err == nil && ctx.Err() == nil {
		cmd := exec.Command(self, "cache", "-endpoints", strings.Join(service.endpoints, ","), "-dir", service.dir,
			"-ca", service.files.CA, "-cert", service.files.Cert, "-key", service.files.Key,
			"-quiet", strings.Join(first.quiet, ","), "-by", first.by, "-number", fmt.Sprint(first.number),
			"-ttl", first.ttl.String(), "-seed", fmt.Sprint(rng.Uint64()))
		err = w.runProcess(ctx, cmd, first.by, rng)
	}
	return err
}

// runProcess runs a process of caching clients until ctx ends or it has killed the process.
func (w *world) runProcess(ctx context.Context, cmd *exec.Cmd, by string, rng *rand.Rand) error {
	cmd.Stderr = os.Stderr
	running, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut, startChild(cmd)); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = running.Close() })()
	stops, ended := make(chan int64, 1), make(chan struct{})
	go func() {
		defer close(ended)
		for in, m := json.NewDecoder(out), (message{}); in.Decode(&m) == nil; m = (message{}) {
			switch {
			case m.Attempt != nil:
				w.recordAttempt(*m.Attempt)
			case m.Event != nil:
				w.record(*m.Event)
			case len(stops) == 0:
				stops <- history.HostClock()
			}
		}
	}()
	for {
		select {
		case <-ended:
			return cmd.Wait()
		case <-time.After(watchEvery): // it might have stopped only after it was resumed
		case from := <-stops:
			if w.endPause(ctx, history.Event{By: by, From: from}, rng) {
				_ = cmd.Process.Kill()
				<-ended
				_ = cmd.Wait()
				return nil
			}
		}
		resume(cmd.Process)
	}
}

// endPause waits until a stopped process is to be resumed or killed, and records the fault.
func (w *world) endPause(ctx context.Context, e history.Event, rng *rand.Rand) (kill bool) {
	lasts := time.Duration(rng.Int64N(int64(ttl)))
	switch n := rng.IntN(8); {
	case n == 0:
		e.What = "a process is killed: " + e.By
		e.Kind = history.Killed
		e.To = e.From + int64(longTTL)
		w.record(e)
		return true
	case n < 6:
		lasts = longPauseMin + time.Duration(rng.Int64N(int64(longPauseMax-longPauseMin)))
	}
	wait.For(ctx, nil, lasts)
	e.What = "a process is paused: " + e.By
	e.Kind = history.Paused
	e.To = history.HostClock()
	w.record(e)
	return false
}

// A child is a process of caching clients. It writes each record immediately, because it might be
// killed.
type child struct {
	mu        sync.Mutex // guards out
	out       *json.Encoder
	nextPause atomic.Int64
}

func (p *child) send(m message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.out.Encode(m) // fails only if the parent has exited
}

func (p *child) record(e history.Event)          { p.send(message{Event: &e}) }
func (p *child) recordAttempt(t history.Attempt) { p.send(message{Attempt: &t}) }

// pause stops the process if that is due. A signal from the parent would hardly ever arrive at
// such a point. When the process resumes, the caller runs before the client has noticed anything.
func (p *child) pause() {
	if rand.N(4) > 0 { // otherwise it would always stop at the first point of a burst
		return
	}
	if due := p.nextPause.Load(); history.HostClock() > due && p.nextPause.CompareAndSwap(due, never) {
		p.send(message{Stops: true})
		runtime.Gosched() // starts a new time slice, so that the pause does not count toward it
		stopSelf()
		p.schedulePause()
	}
}

func (p *child) schedulePause() {
	p.nextPause.Store(history.HostClock() + int64(runMin+rand.N(2*runMin)))
}

// cacheAsChild runs caching clients until standard input is closed.
func cacheAsChild(args []string) error {
	runtime.GOMAXPROCS(1) // so that no other goroutine overtakes the one that stopped the process
	p := &child{out: json.NewEncoder(os.Stdout)}
	c := cacher{recorder: p, pause: p.pause}
	var service target
	flags := flag.NewFlagSet("cache", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "comma-separated node addresses")
	quiet := flags.String("quiet", "", "comma-separated lock names")
	seed := flags.Uint64("seed", 1, "random seed")
	flags.StringVar(&service.dir, "dir", "", "lock directory")
	flags.StringVar(&service.files.CA, "ca", "", "CA of the nodes")
	flags.StringVar(&service.files.Cert, "cert", "", "client certificate")
	flags.StringVar(&service.files.Key, "key", "", "client key")
	flags.StringVar(&c.by, "by", "", "name of the clients")
	flags.IntVar(&c.number, "number", firstCacher, "number of the first client")
	flags.DurationVar(&c.ttl, "ttl", ttl, "TTL of the sessions")
	_ = flags.Parse(args)
	service.endpoints = strings.Split(*endpoints, ",")
	c.quiet, c.open = strings.Split(*quiet, ","), service.open
	ctx, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		_, _ = os.Stdin.Read(make([]byte, 1))
	}()
	p.schedulePause()
	runEach(ctx, &c, *seed)
	return nil
}
