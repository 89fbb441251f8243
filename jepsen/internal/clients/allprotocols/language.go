package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// firstWorker is the number of the first client in another language.
	firstWorker = 200
	// workersEach is how many threads or tasks share the session of one process.
	workersEach = 3
	// languagesLock is the lock of each process's first worker, and of one Go client. The queues of
	// the other locks are so long that a process gets only a few of them per minute.
	languagesLock = "languages"
	// resendMin is how long these clients wait for a response before they try another node.
	resendMin = ttl / 6
	// defaultTTL is the packages' own.
	defaultTTL = 10 * time.Second
	// longHold is how long, at least, the first worker keeps its lock with -dns-name.
	longHold = 3 * defaultTTL
)

// A language is a client package in another language, run by its driver program.
type language struct {
	by      string
	command []string
}

// languages returns the selected languages. It fails if an interpreter is missing.
func (w *world) languages() (selected []language, err error) {
	python := filepath.Join(w.sources, "python", "tests", "driver.py")
	for _, l := range []language{
		{"Python, threads", []string{"python3", "-B", python}},
		{"Python, asyncio", []string{"python3", "-B", python, "--asyncio"}},
		{"JavaScript", []string{"node", filepath.Join(w.sources, "javascript", "test", "driver.js")}},
	} {
		if w.sources == "" || !w.match.MatchString(l.by) {
			continue
		}
		if _, err := exec.LookPath(l.command[0]); err != nil {
			return nil, fmt.Errorf("%w: make deps installs it", err)
		}
		selected = append(selected, l)
	}
	return selected, nil
}

// runByName runs only the languages, until ctx ends.
func (w *world) runByName(ctx context.Context, seed uint64) error {
	all, err := w.languages()
	if err != nil {
		return err
	}
	return w.runLanguages(ctx, all, seed)
}

// runLanguages runs one process after another for each language, until ctx ends.
func (w *world) runLanguages(ctx context.Context, all []language, seed uint64) error {
	var working sync.WaitGroup
	failed := make([]error, len(all))
	began := history.HostClock()
	for i, l := range all {
		number := firstWorker + i*workersEach
		rng := rand.New(rand.NewPCG(seed, uint64(number)))
		working.Go(func() {
			for failed[i] == nil && ctx.Err() == nil {
				p := &process{world: w, language: l, rng: rng, acquires: make(chan struct{}), holds: make(chan struct{})}
				err := p.run(ctx, number)
				if w.wipedAt.Load() > began {
					return // it refuses the new cluster, and its successor is already running
				}
				if err != nil {
					failed[i] = fmt.Errorf("%s: %w", l.by, err)
				}
			}
		})
	}
	working.Wait()
	return errors.Join(failed...)
}

// A process is one client in another language, with its own link to the nodes.
type process struct {
	*world
	language
	rng      *rand.Rand // only for run and its faults
	program  *clientdriver.Process
	link     *link
	features []string
	end      context.CancelCauseFunc // ends run, with an error or with errKilled

	// Workers offer on these channels that an acquire or a hold begins, so that faults can hit it.
	acquires, holds chan struct{}
	// checks is read-locked during each check. See pause.
	checks sync.RWMutex
}

var errKilled = errors.New("killed by a fault")

// run runs the program until ctx ends or a fault kills it. It returns an error if the program exits
// or reports an error that no fault explains.
func (p *process) run(ctx context.Context, number int) (err error) {
	life, end := context.WithCancelCause(ctx)
	defer end(nil)
	p.end = end
	endpoints, err := p.start(life)
	if err != nil {
		return err
	}
	defer p.program.Kill()
	p.connect(life, endpoints)
	var working sync.WaitGroup
	for i := range workersEach {
		c := &worker{process: p, names: p.names}
		c.client = client{world: p.world, number: number + i, rng: rand.New(rand.NewPCG(p.rng.Uint64(), 0))}
		switch {
		case i == 0 && p.dnsName != "": // so the process nearly always has a lock to lose
			c.names, c.holdsLong = []string{p.by}, true
		case i == 0:
			c.names = []string{languagesLock}
		}
		working.Go(func() { c.run(life) })
	}
	for wait.For(life, nil, p.between(p.calm/2, 3*p.calm/2)) {
		if !p.losses && p.dnsName == "" { // otherwise its session must survive
			p.disturb(life)
		}
	}
	working.Wait()
	if err := context.Cause(life); !errors.Is(err, errKilled) && !errors.Is(err, context.Cause(ctx)) {
		return err
	}
	return nil
}

// start starts the program, and returns its endpoints.
func (p *process) start(ctx context.Context) (endpoints []string, err error) {
	options := clientdriver.Options{Command: p.command}
	endpoints = []string{p.dnsName}
	if p.dnsName == "" {
		if p.link, err = newLink(ctx, p.nodes.addresses); err != nil {
			return nil, err
		}
		files := p.nodes.files
		options.Env = []string{
			"LOCKD_CA=" + files.CA, "LOCKD_CERT=" + files.Cert, "LOCKD_KEY=" + files.Key,
			"LOCKD_ENDPOINTS_ONLY=1", // or it would go around a link that is cut
		}
		endpoints = p.link.addresses
	}
	p.program, err = clientdriver.Start(options)
	return endpoints, err
}

// connect creates the program's client.
func (p *process) connect(ctx context.Context, endpoints []string) {
	r, err := p.program.Send(clientdriver.Request{
		Op: "connect", Endpoints: endpoints, TTLMillis: p.sessionTTL().Milliseconds(), BackgroundRelease: p.background,
	}).Wait(ctx)
	p.expect(err)
	p.features = r.Features
	if err == nil && p.background && !slices.Contains(p.features, "background_release") {
		p.end(errors.New("its driver lacks the feature background_release"))
	}
}

func (p *process) sessionTTL() time.Duration {
	switch {
	case p.dnsName != "":
		return defaultTTL
	case p.losses:
		return survivorTTL
	}
	return ttl
}

// expect ends run with err, unless it is nil or a correct client can report it under faults.
func (p *process) expect(err error) {
	if code := clientdriver.Code(err); err != nil && code != "unavailable" && code != "lost" && code != "canceled" {
		p.end(err)
	}
}

func (p *process) between(least, most time.Duration) time.Duration {
	return least + time.Duration(p.rng.Int64N(int64(most-least)+1))
}

// disturb injects one fault, usually while the client holds a lock.
func (p *process) disturb(ctx context.Context) {
	moment := p.holds
	if p.rng.IntN(4) == 0 {
		moment = p.acquires
	}
	if !wait.For(ctx, moment, 2*ttl) {
		return
	}
	from, beyondTTL := history.HostClock(), p.between(ttl, 3*ttl/2)
	record := func(kind history.EventKind, what string, after time.Duration) {
		p.record(history.Event{
			What: what + ": " + p.by, Kind: kind, By: p.by, From: from, To: history.HostClock() + int64(after),
		})
	}
	// Without a partition, the node would notify a client whose own lease is too long.
	partitioned := func(what string) {
		wait.For(ctx, nil, beyondTTL)
		p.link.heal()
		record(history.Partitioned, what, 0)
	}
	switch n := p.rng.IntN(10); {
	case n < 1:
		p.end(errKilled)
		p.program.Kill()
		record(history.Killed, "a process is killed", ttl)
	case n < 3:
		p.pause(ctx, p.between(0, 2*ttl), func(stop func()) { stop() })
		record(history.Paused, "a process is paused", 0)
	case n < 4:
		p.link.cut()
		p.pause(ctx, beyondTTL, func(stop func()) { stop() })
		record(history.Paused, "a process is paused", 0)
		beyondTTL = resendMin
		partitioned("a process is partitioned")
	case n < 7:
		lasts := p.between(resendMin, ttl/2)
		if moment == p.acquires {
			lasts = beyondTTL
		}
		p.pause(ctx, lasts, func(stop func()) { p.link.cutAtResponse(ttl/2, stop) })
		record(history.Paused, "a process is paused before a response", 0)
		beyondTTL -= lasts / 2
		partitioned("a process is partitioned after that response")
	default:
		delay := p.between(3*resendMin/4, resendMin)
		if p.link.cutAtResponse(ttl/2, func() { time.Sleep(delay) }) {
			partitioned("a process is partitioned after a late response")
		}
	}
}

// pause stops the program when schedule calls stop, and resumes it after lasts. The workers' next
// checks are sent just before it resumes, so they race with the client's own timers.
func (p *process) pause(ctx context.Context, lasts time.Duration, schedule func(stop func())) {
	p.checks.Lock()
	schedule(func() { p.expect(p.program.Pause()) })
	wait.For(ctx, nil, lasts)
	p.checks.Unlock()
	wait.For(ctx, nil, checkEvery)
	p.expect(p.program.Resume())
}
