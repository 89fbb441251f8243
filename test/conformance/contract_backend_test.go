//go:build linux && external

package conformance

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/etcd"
	_ "github.com/lockd-io/lockd/lockapi/local"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit/backends"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// Every library plays the contract table on every backend. The topics grace-forms and
// silence-forms are left out, because each of their scenarios has a cluster's outage.
func TestContractOnBackends(t *testing.T) {
	const python = "python3 ../../clients/python/tests/driver.py"
	env := []string{backends.Path(t)}
	backends.Each(t, func(t *testing.T, url string) {
		b, err := backend.Open(t.Context(), url)
		require.NoError(t, err)
		defer b.Close()
		operator := operatorOf(t, url)
		for _, driver := range []struct{ name, command string }{
			{"go", servers.GoDriver(t)},
			{"python", python},
			{"asyncio", python + " --asyncio"},
			{"javascript", "node ../../clients/javascript/test/driver.js"},
		} {
			t.Run(driver.name, func(t *testing.T) {
				s := Suite{
					Program: clientdriver.Options{Command: strings.Fields(driver.command), Env: env},
					Cluster: b, Operator: operator, Endpoints: []string{url}, Backend: true,
					Prefix: driver.name + "/", Only: regexp.MustCompile("^contract-"),
				}
				results, err := s.Run(t.Context())
				require.NoError(t, err)
				require.Len(t, results, len(Cases(s.Only)))
				for _, r := range results {
					t.Logf("%s: %s", r.Case, r.Detail)
					assert.Contains(t, []verdict.Verdict{verdict.Pass, verdict.Unsupported}, r.Verdict, describe(r))
				}
				assert.Equal(t, verdict.Pass, results[0].Verdict, "no scenario has passed")
			})
		}
	})
}

// A keyDeleter revokes a lock as a store's operator does.
type keyDeleter func(ctx context.Context, name string) error

func (d keyDeleter) ForceRelease(ctx context.Context, name string, _ api.SessionID, _ api.Token) (admin.Forced, error) {
	return admin.Forced{}, d(ctx, name)
}

// operatorOf returns nil for local://, where no command ends another process's grant.
func operatorOf(t *testing.T, url string) Operator {
	switch scheme, address, _ := strings.Cut(url, "://"); scheme {
	case "redis":
		client := redis.NewClient(&redis.Options{Addr: strings.TrimSuffix(address, "/0")})
		t.Cleanup(func() { assert.NoError(t, client.Close()) })
		return keyDeleter(func(ctx context.Context, name string) error { return client.Del(ctx, name).Err() })
	case "etcd":
		client, err := clientv3.NewFromURL(address)
		require.NoError(t, err)
		t.Cleanup(func() { _ = client.Close() })
		return keyDeleter(func(ctx context.Context, name string) error {
			first, err := client.Get(ctx, name+"/", clientv3.WithFirstCreate()...)
			if err == nil && len(first.Kvs) > 0 {
				_, err = client.Delete(ctx, string(first.Kvs[0].Key))
			}
			return err
		})
	}
	return nil
}
