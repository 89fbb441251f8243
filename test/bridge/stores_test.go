//go:build linux && external

package bridge_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

// What Redis lacks or says reaches the program.
func TestRedisIsExplained(t *testing.T) {
	for _, driver := range drivers() {
		t.Run(filepath.Base(driver[0]), func(t *testing.T) {
			ctx := t.Context()
			server := redistest.Start(t, false)
			start := func(url string) *clientdriver.Process {
				p, err := clientdriver.Start(clientdriver.Options{Command: driver, Env: newFamily(t, url).env})
				require.NoError(t, err)
				t.Cleanup(p.Kill)
				_, err = p.Connect(ctx, []string{url}, time.Hour)
				require.NoError(t, err)
				return p
			}
			lock := []clientdriver.Lock{{Name: "a"}}
			p := start(server.URL())
			_, err := p.Send(clientdriver.Request{Op: "load", Name: "a"}).Wait(ctx)
			assert.Equal(t, "unsupported", clientdriver.Code(err))
			assert.ErrorContains(t, err, `"redis" does not support lock values`)

			held, err := p.Acquire(ctx, clientdriver.Request{Locks: []clientdriver.Lock{{Name: "b"}}, WaitMillis: -1})
			require.NoError(t, err)
			for _, r := range []clientdriver.Request{
				{Op: "detach", Grant: held.ID, MaxHoldMillis: 60_000},
				{Op: "acquire", Ticket: "lockd1.Yg." + strings.Repeat("0", 32)},
			} {
				_, err = p.Send(r).Wait(ctx)
				assert.Equal(t, "unsupported", clientdriver.Code(err))
				assert.ErrorContains(t, err, "use a cluster, or local://")
			}
			released, err := held.Release(ctx)
			require.NoError(t, err)
			assert.True(t, released, "a refusal keeps the grant")

			// A full server passes no lock on, so a timeout does not mean that there is a holder.
			kit.WaitFor(t, "a wait to end in a full server", func() bool {
				require.NoError(t, server.Client.ConfigSet(ctx, "maxmemory", "0").Err())
				require.NoError(t, server.Client.Set(ctx, "a", "other", 0).Err())
				wait := p.Send(clientdriver.Request{Op: "acquire", Locks: lock, WaitMillis: 3000})
				time.Sleep(time.Second) // if it is not queued by then, its error is another
				require.NoError(t, server.Client.ConfigSet(ctx, "maxmemory", "1").Err())
				require.NoError(t, server.Client.Del(ctx, "a").Err())
				_, err = wait.Wait(ctx)
				return err != nil && strings.Contains(err.Error(), "might be free")
			})
			assert.Equal(t, "unavailable", clientdriver.Code(err))
			assert.ErrorContains(t, err, "OOM")

			evicting := redistest.Start(t, false, "--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru")
			_, err = start(evicting.URL()).Acquire(ctx, clientdriver.Request{Locks: lock})
			assert.Equal(t, "unsupported", clientdriver.Code(err))
			assert.ErrorContains(t, err, "noeviction")

			_, err = start("redis://nobody:hunter2@"+server.Address).Acquire(ctx, clientdriver.Request{Locks: lock})
			require.ErrorContains(t, err, "WRONGPASS")
			assert.NotContains(t, err.Error(), "hunter2")
		})
	}
}
