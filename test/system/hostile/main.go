// Command hostile sends the most expensive and disruptive well-formed requests that lockd's
// protocols allow, as a client that may only lock names under a prefix. Tests run it alongside
// clients that must not be affected.
//
// The payload and the connection's behavior are chosen independently, so every kind of request also
// comes from clients that do not read responses, close early, or pipeline thousands of requests. A
// seed determines everything but the timing.
//
// It targets no known bug: each payload follows the protocol's grammar, with extreme but valid
// values.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A protocol sends requests until its context ends or the connection closes.
type protocol struct {
	name string
	run  func(context.Context, *client) error
}

var protocols = []protocol{
	{"redis", func(ctx context.Context, c *client) error { return c.stream(ctx, c.redisLogin(), c.redisCommand) }},
	{"scripts", func(ctx context.Context, c *client) error { return c.stream(ctx, c.redisLogin(), c.scriptCommand) }},
	{"http", func(ctx context.Context, c *client) error { return c.stream(ctx, nil, c.httpRequest) }},
	{"etcd", func(ctx context.Context, c *client) error { return c.stream(ctx, nil, c.etcdRequest) }},
	{"native", native},
	{"commands", commands},
	{"greedy", greedy},
}

// A client is one connection (for "native" and "commands", one session) with its own random source.
type client struct {
	*rand.Rand
	endpoint  string
	all       []string // endpoints
	authToken string
	file      string // the auth token file
	prefix    string
	sent      *atomic.Int64 // requests
	received  *atomic.Int64 // bytes
}

func main() {
	endpoints := flag.String("endpoints", "127.0.0.1:7600", "the nodes, separated by commas")
	file := flag.String("auth-token-file", "", "file with the client's auth token")
	prefix := flag.String("prefix", "m/", "what the names begin with that the client may lock")
	lasts := flag.Duration("time", time.Minute, "how long to send requests")
	each := flag.Int("connections", 8, "connections of each protocol")
	only := flag.String("only", "", "only the protocols that match this `regexp`")
	seed := flag.Uint64("seed", 1, "of the random numbers")
	flag.Parse()
	if err := run(*endpoints, *file, *prefix, *lasts, *each, *only, *seed); err != nil {
		fmt.Fprintln(os.Stderr, "hostile:", err)
		os.Exit(1)
	}
}

func run(endpoints, file, prefix string, lasts time.Duration, each int, only string, seed uint64) error {
	wanted, err := regexp.Compile(only)
	if err != nil {
		return err
	}
	authToken := ""
	if file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		authToken = strings.TrimSpace(string(text))
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, lasts)
	defer cancel()
	all := strings.Split(endpoints, ",")
	counts := make(map[string]*[2]atomic.Int64)
	var work sync.WaitGroup
	for i, p := range protocols {
		if !wanted.MatchString(p.name) {
			continue
		}
		count := new([2]atomic.Int64)
		counts[p.name] = count
		for n := range each {
			c := &client{
				Rand: rand.New(rand.NewPCG(seed, uint64(i*each+n))), endpoint: all[n%len(all)], all: all,
				authToken: authToken, file: file, prefix: prefix, sent: &count[0], received: &count[1],
			}
			work.Go(func() {
				for ctx.Err() == nil {
					if err := p.run(ctx, c); err != nil {
						wait.For(ctx, nil, 100*time.Millisecond) // refused, or the node is restarting
					}
				}
			})
		}
	}
	work.Wait()
	report := make(map[string]map[string]int64)
	for name, count := range counts {
		report[name] = map[string]int64{"requests": count[0].Load(), "bytes_received": count[1].Load()}
	}
	return json.NewEncoder(os.Stdout).Encode(report)
}
