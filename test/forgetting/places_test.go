//go:build linux

package forgetting

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/fleet"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/backends"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A place is a service that can forget, and what it offers.
type place struct {
	// start returns a new, empty one. With ephemeral, its user accepts the loss.
	start func(t *testing.T, ephemeral bool) service
	ways  []way
	// lacks are the kinds that it does not support at all. keeps are those that it never refuses.
	lacks, keeps []lasting.Kind
}

// A service is a running place. Each way uses one of its fields.
type service struct {
	url     string         // for the command and the libraries
	address string         // of a node
	replica *fleet.Replica // in this process

	ephemeral bool
}

var libraries = []way{inGo, inPython, inJavaScript, byCommand}

var places = map[string]place{
	"fleet": {start: startFleet, ways: slices.Concat(libraries, []way{overHTTP, overRedis, overEtcd, byRestore})},
	"alone": {start: startAlone, ways: []way{embedded, embeddedRestore}},
	"local": {
		start: startLocal, ways: libraries,
		lacks: []lasting.Kind{lasting.ManualHold}, keeps: []lasting.Kind{lasting.TTL},
	},
	"redis": {
		start: startRedis, ways: libraries, lacks: []lasting.Kind{lasting.ManualHold, lasting.DetachedLock, lasting.Value},
	},
}

func startFleet(t *testing.T, ephemeral bool) service {
	address := porttest.Address(t)
	command := []string{
		servers.Program(t), "serve", "--voters", "1", "--join", address, "--listen", address, "--bootstrap-expect", "1",
		"--bootstrap-wait", "1ms", "--data-dir", t.TempDir(), "--node-id", "n1", "--leave-on-close",
		"--heartbeat-timeout", "200ms",
	}
	if ephemeral {
		command = append(command, "--ephemeral")
	}
	servers.Launch(t, command...).AwaitReady(t)
	s := service{url: "lockd://" + address, address: address}
	kit.WaitFor(t, "the fleet grants", func() bool { return s.request(t, "GET", "/healthz", "") == nil })
	return s
}

func startAlone(t *testing.T, ephemeral bool) service {
	replica, err := fleet.Open(t.Context(), fleet.Config{
		Alone: true, Ephemeral: ephemeral, BootstrapWait: 2 * time.Hour, // which it skips
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = replica.Close(ctx) // it might wait for the holds that the test leaves
	})
	return service{replica: replica}
}

func startLocal(t *testing.T, ephemeral bool) service {
	url := backends.Local(t)
	if !ephemeral {
		url, _, _ = strings.Cut(url, "?")
	}
	return service{url: url}
}

func startRedis(t *testing.T, ephemeral bool) service {
	server := redistest.Start(t, false)
	require.NoError(t, server.Client.ConfigSet(t.Context(), "appendonly", "no").Err())
	if ephemeral {
		return service{url: server.URL() + "?ephemeral=true"}
	}
	s := service{url: server.URL()}
	require.NoError(t, s.inGo(t, lockapi.Options{}, func(c *lockapi.Client) error {
		_, err := c.Mutex("after the start").Acquire(t.Context())
		return err
	}))
	return s
}
