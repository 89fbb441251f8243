// Command consul is the adapter for the Lock of Consul's Go client.
package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/lockd-io/lockd/jepsen/adapters/internal/adapter"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const script = "consul/server.sh"

func main() {
	variant := func(name string, ask bool, settings string) adapter.Variant {
		c := &client{ask: ask}
		return adapter.Variant{Connect: c.connect, Service: clientdriver.Service{
			Name: name, Settings: settings, Version: adapter.Library("github.com/hashicorp/consul/api"),
			Advice: "https://developer.hashicorp.com/consul/docs/automate/session",
		}}
	}
	adapter.Serve(map[string]adapter.Variant{
		"default": variant("Consul", false, "Three servers, and an agent on each client's host. `api.Lock`, used until "+
			"its channel is closed. The session's TTL and the lock-delay, 15 s each by default, are half the TTL, "+
			"because Consul doubles a session's. That needs a lower `session_ttl_min`. The token is `LockIndex`.").
			WithScript(3, script, "leader"),
		"recommended": variant("Consul, recommended", true, "The holder also verifies its session and `LockIndex` "+
			"with a consistent read before each update. The servers have `raft_multiplier = 1`.").
			WithScript(3, script+" production", "leader"),
	})
}

type client struct {
	adapter.Config
	ask    bool // whether a check asks the servers
	consul *api.Client
}

// connect starts a local agent, as Consul expects: it finds a working server, and its health check
// is part of each session. The suite pauses and kills it together with this process.
func (c *client) connect(_ context.Context, config adapter.Config) (_ adapter.Acquire, err error) {
	c.Config = config
	if c.consul, err = api.NewClient(api.DefaultConfig()); err != nil {
		return nil, err
	}
	agent := exec.Command(script, "client", c.Name)
	agent.Env = append(os.Environ(), "ADDRESSES="+strings.Join(c.Hosts, " "))
	agent.Stdout = os.Stderr
	agent.Stderr = os.Stderr
	return c.acquire, agent.Start()
}

func (c *client) acquire(_ context.Context, name string, wait time.Duration) (*adapter.Grant, error) {
	lock, err := c.consul.LockOpts(&api.LockOptions{
		Key: name, Value: []byte(c.Name), SessionTTL: (c.TTL / 2).String(), LockDelay: c.TTL / 2, LockWaitTime: wait,
	})
	if err != nil {
		return nil, err
	}
	// Unlike LockTryOnce, this also ends the library's fixed sleep of 5 s during a lock-delay.
	waiting, done := context.WithTimeout(context.Background(), wait)
	defer done()
	lost, err := lock.Lock(waiting.Done())
	if lost == nil {
		return nil, err
	}
	// Lock reveals neither its session nor the index, and might have outlasted the request's context.
	own, err := c.read(context.Background(), name)
	if own == nil || own.Session == "" || string(own.Value) != c.Name {
		return nil, errors.Join(err, lock.Unlock())
	}
	return &adapter.Grant{
		Token:   own.LockIndex,
		Check:   func(ctx context.Context) (bool, error) { return c.check(ctx, own, lost) },
		Release: func(context.Context) error { return lock.Unlock() },
	}, nil
}

func (c *client) check(ctx context.Context, own *api.KVPair, lost <-chan struct{}) (bool, error) {
	select {
	case <-lost:
		return false, nil
	default:
	}
	if !c.ask {
		return true, nil
	}
	ctx, done := context.WithTimeout(ctx, c.TTL/2)
	defer done()
	now, err := c.read(ctx, own.Key)
	return now != nil && now.Session == own.Session && now.LockIndex == own.LockIndex, err
}

// read returns nil if the key does not exist, or after an error.
func (c *client) read(ctx context.Context, key string) (*api.KVPair, error) {
	options := &api.QueryOptions{RequireConsistent: true}
	pair, _, err := c.consul.KV().Get(key, options.WithContext(ctx))
	return pair, err
}
