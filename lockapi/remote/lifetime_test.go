package remote

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/rpc"
)

// One connection serves more sessions, commands and events than the client or the node allow at a
// time. A missing reset would make it stall.
func TestConnectionOutlivesItsLimits(t *testing.T) {
	t.Parallel()
	b := newWorld(t, 1).open(Options{}, 0)
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	defer cancel()
	connect := func() *lockapi.Client {
		client, err := lockapi.New(b, lockapi.Options{TTL: time.Hour})
		require.NoError(t, err)
		return client
	}
	for range opensMax + 1 {
		client := connect()
		_, err := client.Mutex("x").TryAcquire(ctx)
		require.NoError(t, err)
		require.NoError(t, client.Close(ctx))
	}
	client := connect()
	const workers = 128 // four for each lock, so that most grants are events
	var working sync.WaitGroup
	for i := range workers {
		working.Go(func() {
			for range rpc.InFlightMax/2/workers + 1 {
				grant, err := client.Mutex(fmt.Sprint(i / 4)).Acquire(ctx)
				if !assert.NoError(t, err) || !assert.NoError(t, grant.Release(ctx)) {
					return
				}
			}
		})
	}
	working.Wait()
	require.NoError(t, client.Close(ctx))
}

func TestEveryURLOptionReachesItsField(t *testing.T) {
	u, err := url.Parse("lockd://a:1?cluster=id&ca=ca&cert=cert&key=key&auth-token-file=token")
	require.NoError(t, err)
	_, o, err := ParseURL(u)
	require.NoError(t, err)
	got := []string{o.Cluster, o.TLS.CA, o.TLS.Cert, o.TLS.Key, o.AuthTokenFile}
	if want := []string{"id", "ca", "cert", "key", "token"}; !slices.Equal(got, want) {
		t.Errorf("options %q, want %q", got, want)
	}
}
