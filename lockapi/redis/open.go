package redis

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/internal/bootclock"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/redisurl"
)

// identity identifies this package to the server. A lockd node rejects it, because locks built on
// the node's keys would not properly exclude its other clients.
const identity = "lockapi/redis"

func init() {
	backend.Register("redis", open)
	backend.Register("rediss", open)
}

// open opens the URLs that the package comment describes. It does not connect yet.
func open(_ context.Context, u *url.URL) (backend.Backend, error) {
	query := u.Query()
	prefix := query.Get("prefix")
	if strings.Contains(prefix, "{") && tagOf(prefix) == "" {
		return nil, fmt.Errorf("redis: %w: prefix: contains a brace but no {TAG}", backend.ErrInvalid)
	}
	ephemeral, notEphemeral := takeSwitch(query, "ephemeral")
	durable, notDurable := takeSwitch(query, "durable")
	if err := cmp.Or(notEphemeral, notDurable); err != nil {
		return nil, err
	}
	if ephemeral && durable {
		return nil, fmt.Errorf("redis: %w: ephemeral=true and durable=true contradict each other", backend.ErrInvalid)
	}
	query.Del("prefix")
	rest := *u
	rest.RawQuery = query.Encode()
	now, options := bootclock.System(), redisurl.Options{Identity: identity}
	var read *memories
	if !ephemeral {
		read = newMemories(now, durable)
		options.OnConnect = read.read
	}
	servers, err := redisurl.Open(&rest, options)
	if err != nil {
		return nil, fmt.Errorf("redis: %w: %w", backend.ErrInvalid, err)
	}
	var m masters
	for _, s := range servers.All {
		m = append(m, newServer(s.Client, prefix, s.Address, servers.Mode == redisurl.Cluster && tagOf(prefix) == ""))
		m[len(m)-1].memories = read
	}
	return newBackend(m, servers, now), nil
}

// takeSwitch removes an option from a query, and returns its value. The default is false.
func takeSwitch(query url.Values, name string) (bool, error) {
	value, err := strconv.ParseBool(cmp.Or(query.Get(name), "false"))
	if err != nil {
		return false, fmt.Errorf("redis: %w: %s: use true or false", backend.ErrInvalid, name)
	}
	query.Del(name)
	return value, nil
}
