package main

import (
	"context"
	"encoding/json"
	"flag"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

const (
	// A child runs for one to three times runMin between two pauses.
	runMin = 2 * time.Second
	// A child whose pause is due stops at one in pauseOdds of the dangerous points. Otherwise it
	// would always stop at the first point of a burst.
	pauseOdds = 4
)

// A child is a process of caching clients. It writes each record immediately, because it might be
// killed.
type child struct {
	mu        sync.Mutex // guards out
	out       *json.Encoder
	nextPause atomic.Int64 // on the host clock; never during a pause
}

func (p *child) send(m message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.out.Encode(m) // fails only if the parent has exited
}

func (p *child) record(e history.Event)          { p.send(message{Event: &e}) }
func (p *child) recordAttempt(t history.Attempt) { p.send(message{Attempt: &t}) }

// pause stops the process if that is due. Clients call it at dangerous points (see cacher.pause),
// which a signal from the parent would hardly ever hit. When the process resumes, the caller runs
// before its lockapi client has noticed anything.
func (p *child) pause() {
	if rand.N(pauseOdds) > 0 {
		return
	}
	due := p.nextPause.Load()
	if history.HostClock() <= due || !p.nextPause.CompareAndSwap(due, never) { // only one client stops it
		return
	}
	p.send(message{Stops: true})
	runtime.Gosched() // starts a new time slice, so that the pause does not count toward it
	stopSelf()
	p.schedulePause()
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
	c.quiet = strings.Split(*quiet, ",")
	c.open = service.open
	ctx, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		_, _ = os.Stdin.Read(make([]byte, 1))
	}()
	p.schedulePause()
	runEach(ctx, &c, *seed)
	return nil
}
