//go:build linux

package script_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/worker"
)

func TestMain(m *testing.M) {
	worker.Main()
	if len(os.Args) == 2 && os.Args[0] == nodeName {
		runNode(os.Args[1])
		return
	}
	leaktest.Main(m)
}

// A client runs scripts on its own keys.
type client struct {
	runner   *script.Runner
	identity string
	script.Client
	keys datatest.World
}

func newClient(r *script.Runner) *client { return &client{runner: r, keys: datatest.World{}} }

func (c *client) eval(ctx context.Context, text string, keys []string, arguments ...string) any {
	s, err := c.runner.Add("", text)
	if err != nil {
		return err
	}
	tx := c.keys.Begin()
	tx.List = func(string) ([]string, error) { return nil, data.Error("NOPERM no lists") }
	reply, err := c.runner.Run(ctx, &script.Call{
		Client: &c.Client, Identity: c.identity, Latest: true, Script: s, Keys: keys, Arguments: arguments,
	}, tx, func(name string) (data.Key, error) { return c.keys[name], nil })
	if err != nil {
		return err
	}
	c.keys.Commit(tx)
	return reply
}

// start returns a runner with real processes.
func start(t *testing.T, wrap func(*script.Process)) *script.Runner {
	r := script.NewRunner(script.Options{Start: func() (*script.Process, error) {
		p, err := script.Self()
		if err == nil && wrap != nil {
			wrap(p)
		}
		return p, err
	}})
	t.Cleanup(r.Close)
	return r
}

const increment = "return redis.call('incr', KEYS[1])"

// Killing workers at any moment causes no client errors, and every script takes effect exactly
// once.
func TestKilledWorkers(t *testing.T) {
	var mu sync.Mutex
	var workers []*script.Process
	r := start(t, func(p *script.Process) {
		mu.Lock()
		defer mu.Unlock()
		workers = append(workers, p)
	})
	enough := make(chan struct{})
	var done atomic.Int64
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			c := newClient(r)
			for n := int64(1); ; n++ {
				if got := c.eval(context.Background(), increment, []string{"k"}); got != n {
					t.Errorf("script %d: %v", n, got)
					return
				}
				done.Add(1)
				select {
				case <-enough:
					return
				default:
				}
			}
		})
	}
	for killed := 0; killed < 10 && !t.Failed(); {
		for before := done.Load(); done.Load() < before+100 && !t.Failed(); {
			time.Sleep(time.Millisecond)
		}
		mu.Lock()
		for _, p := range workers {
			p.Kill()
			killed++
		}
		workers = nil
		mu.Unlock()
	}
	close(enough)
	all.Wait()
}

// A script that exceeds a limit gets an error that names it. Other clients are unaffected, and its
// own can run further scripts.
func TestLimits(t *testing.T) {
	kit.Large(t)
	r := start(t, nil)
	enough := make(chan struct{})
	var others sync.WaitGroup
	for range 4 {
		others.Go(func() {
			c := newClient(r)
			for n := int64(1); ; n++ {
				if got := c.eval(context.Background(), increment, []string{"k"}); got != n {
					t.Errorf("another client: %v", got)
					return
				}
				select {
				case <-enough:
					return
				default:
				}
			}
		})
	}
	for text, want := range map[string]string{ // on a busy host, the node might be too busy first
		"while true do end": "the script was stopped and had no effect",
		"pcall(function() while true do end end) return 1": "the script was stopped and had no effect",
		// on a busy host, it might time out first
		"local t = {} while true do t[#t + 1] = string.rep('x', 1000000) .. #t end": "the script was " +
			"stopped and had no effect",
	} {
		c := newClient(r)
		got := c.eval(context.Background(), "redis.call('set', KEYS[1], 'v') "+text, []string{"k"})
		refused := data.Error("")
		if err, _ := got.(error); !errors.As(err, &refused) || !strings.Contains(string(refused), want) {
			t.Errorf("%s: got %v; want an error reply with %q", text, got, want)
		}
		if len(c.keys) > 0 {
			t.Errorf("%s has left %v", text, c.keys)
		}
		if got := c.eval(context.Background(), increment, []string{"k"}); got != int64(1) {
			t.Errorf("after %s: %v", text, got)
		}
	}
	close(enough)
	others.Wait()
	if c := r.Counts(); c.TooLong+c.Hangs == 0 {
		t.Errorf("got %+v; want a script that was too long or hung", c)
	}
}

// A script is stopped if its worker uses too much memory, unless it is short: the memory might be
// an earlier script's garbage.
func TestMemory(t *testing.T) {
	var large atomic.Bool
	large.Store(true)
	r := start(t, func(p *script.Process) {
		p.Usage = func() script.Usage {
			if large.Load() {
				return script.Usage{CPU: 1, Memory: 1 << 30}
			}
			return script.Usage{CPU: 1}
		}
	})
	c := newClient(r)
	if got := c.eval(context.Background(), "while true do end", nil); !strings.Contains(fmt.Sprint(got),
		"128 MiB of memory") {
		t.Errorf("got %v; want a text with %q", got, "128 MiB of memory")
	}
	large.Store(false)
	if got := c.eval(context.Background(), increment, []string{"k"}); got != int64(1) {
		t.Errorf("got %v; want 1", got)
	}
}

// After a script exceeds a limit, its identity's new connections no longer use the shared worker,
// which they could kill repeatedly.
func TestOffendersAreIsolated(t *testing.T) {
	var mu sync.Mutex
	var said []*strings.Builder // the input to each worker
	r := start(t, func(p *script.Process) {
		mu.Lock()
		defer mu.Unlock()
		b := new(strings.Builder)
		said = append(said, b)
		p.In = recorder{p.In, &mu, b}
	})
	run := func(identity, text string) any {
		c := newClient(r)
		c.identity = identity
		return c.eval(context.Background(), text, nil)
	}
	run("hostile", "while true do end")
	for range 2 {
		if got := run("hostile", "return 'hostile'"); got != "hostile" {
			t.Errorf("got %v; want %v", got, "hostile")
		}
		if got := run("other", "return 'other'"); got != "other" {
			t.Errorf("got %v; want %v", got, "other")
		}
	}
	mu.Lock()
	defer mu.Unlock()
	for i, b := range said {
		if strings.Contains(b.String(), "'hostile'") && strings.Contains(b.String(), "'other'") {
			t.Errorf("worker %d runs scripts of both", i)
		}
	}
}

// A recorder keeps what is written.
type recorder struct {
	io.WriteCloser
	mu *sync.Mutex
	*strings.Builder
}

func (r recorder) Write(b []byte) (int, error) {
	r.mu.Lock()
	_, _ = r.Builder.Write(b)
	r.mu.Unlock()
	return r.WriteCloser.Write(b)
}

// A script cannot run forever by requesting keys, whatever it catches, and leaves nothing behind in
// its worker.
func TestEndlessRequests(t *testing.T) {
	kit.Large(t)
	r := start(t, nil)
	for text, want := range map[string]string{
		"while true do redis.pcall('keys', 'a*') end":                                                     "the script was stopped",
		"local i = 0 while true do i = i + 1 redis.pcall('get', string.rep('x', 600) .. i) end":           "the script was stopped",
		"while true do for i = 1, 100000 do end redis.pcall('keys', 'a*') end":                            "the script was stopped",
		"for i = 1, 9 do redis.pcall('get', string.rep('x', 2000000)) end return redis.call('incr', 'k')": "name is too long",
	} {
		c := newClient(r)
		if got := fmt.Sprint(c.eval(context.Background(), text, nil)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s; want a text with %q", text, got, want)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if got := newClient(r).eval(ctx, "while true do for i = 1, 10000 do end redis.pcall('keys', 'a*') end",
		nil); !strings.HasPrefix(fmt.Sprint(got), "TRYAGAIN") {
		t.Errorf("after its time: %v", got)
	}
}

// A panic during a worker's exit does not keep the node from stopping.
func TestPanicAtEnd(t *testing.T) {
	var processes atomic.Int64
	r := start(t, func(p *script.Process) {
		wait := p.Wait
		if processes.Add(1) == 1 {
			p.Wait = func() script.Exit {
				wait()
				panic("of the test")
			}
		}
	})
	if got := newClient(r).eval(context.Background(), increment, []string{"k"}); got != int64(1) {
		t.Errorf("got %v; want 1", got)
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		r.Close()
	}()
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Fatal("Close does not return")
	}
}

// A script that needs more than its share reruns solo.
//
// No real script takes between the two limits on every host, so the first worker never receives the
// script, and only reports that it uses CPU time.
func TestLongScript(t *testing.T) {
	var processes, checks atomic.Int64
	r := start(t, func(p *script.Process) {
		if processes.Add(1) > 1 {
			p.Usage = func() script.Usage { return script.Usage{CPU: 1} }
			return
		}
		p.In = discarder{p.In}
		p.Usage = func() script.Usage {
			return script.Usage{CPU: time.Duration(checks.Add(1)) * 100 * time.Millisecond}
		}
	})
	c := newClient(r)
	if got := c.eval(t.Context(), increment, []string{"k"}); got != int64(1) {
		t.Errorf("got %v; want 1", got)
	}
	if !c.IsSlow() {
		t.Error("the client's next scripts would share a worker again")
	}
	if n := r.Counts().TooLong; n != 1 {
		t.Errorf("%d workers were stopped because of their time; want 1", n)
	}
}

// A discarder drops what is written.
type discarder struct{ io.Closer }

func (discarder) Write(b []byte) (int, error) { return len(b), nil }

// A script can use undeclared keys, more keys than are sent with it, and key listings.
func TestRequests(t *testing.T) {
	c := newClient(start(t, nil))
	var keys []string
	for i := range 100 {
		keys = append(keys, fmt.Sprint("k", i))
	}
	text := "for i, k in ipairs(KEYS) do redis.call('set', k, i) end for i = 1, 50 do redis.call('incr', 'other' .. i) " +
		"end redis.call('select', 2) redis.call('set', 'k', 'v') return #KEYS"
	if got := c.eval(context.Background(), text, keys); got != int64(100) || len(c.keys) != 151 ||
		c.keys["k99"].Value != "100" || c.keys["redis/2/k"].Value != "v" {
		t.Errorf("%v, %d keys", got, len(c.keys))
	}
}
