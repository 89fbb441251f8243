//go:build external && linux

package proxies

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A client waits for a lock until it has it.
type client func(ctx context.Context, name string) (*hold, error)

// A hold is a grant in any language.
type hold struct {
	token   uint64
	release func(context.Context) (wasValid bool, err error)
}

// languages has a constructor for each client, which knows only the proxy.
var languages = map[string]func(t *testing.T, p *proxy, ttl time.Duration) client{
	"Go":         goClient,
	"Python":     driven("python3", "../../../clients/python/tests/driver.py"),
	"JavaScript": driven("node", "../../../clients/javascript/test/driver.js"),
}

func goClient(t *testing.T, p *proxy, ttl time.Duration) client {
	b, err := remote.Open([]string{p.endpoint}, remote.Options{TLS: certs.Files{CA: p.ca()}, EndpointsOnly: true})
	require.NoError(t, err)
	c, err := lockapi.New(b, lockapi.Options{TTL: ttl})
	require.NoError(t, err)
	t.Cleanup(func() { _ = errors.Join(c.Close(t.Context()), b.Close()) })
	return func(ctx context.Context, name string) (*hold, error) {
		grant, err := c.Mutex(name).Acquire(ctx)
		if err != nil {
			return nil, err
		}
		return &hold{uint64(grant.Token), func(ctx context.Context) (bool, error) {
			return grant.Valid(), grant.Release(ctx)
		}}, nil
	}
}

func driven(command ...string) func(*testing.T, *proxy, time.Duration) client {
	return func(t *testing.T, p *proxy, ttl time.Duration) client {
		process, err := clientdriver.Start(clientdriver.Options{
			Command: command, Stderr: t.Output(),
			Env: []string{"LOCKD_CA=" + p.ca(), "LOCKD_CONFIG=" + os.DevNull, "LOCKD_ENDPOINTS_ONLY=1"},
		})
		require.NoError(t, err)
		t.Cleanup(process.Kill)
		_, err = process.Connect(t.Context(), []string{p.endpoint}, ttl)
		require.NoError(t, err)
		return func(ctx context.Context, name string) (*hold, error) {
			grant, err := process.Acquire(ctx,
				clientdriver.Request{Locks: []clientdriver.Lock{{Name: name}}, WaitMillis: clientdriver.Forever})
			if err != nil {
				return nil, err
			}
			return &hold{uint64(grant.Tokens[0]), grant.Release}, nil
		}
	}
}
