//go:build root

package system

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
)

// One process concurrently opens tens of thousands of clients on one backend, with contexts that
// never end. Each gets its session and its lock.
//
// It runs alone, because its goroutines would delay the other tests' DNS servers and proxies, which
// share this process, by seconds.
func TestManySessionsOfOneProcess(t *testing.T) {
	n := kit.Size(34_000, 3_000)
	c := startCluster(t)
	backend, err := remote.Open(strings.Split(c.endpoints(), ","), remote.Options{})
	require.NoError(t, err)
	begun := time.Now()
	var all sync.WaitGroup
	for i := range n {
		client, err := lockapi.New(backend, lockapi.Options{TTL: 10 * time.Minute})
		require.NoError(t, err)
		defer client.Close(t.Context())
		all.Go(func() {
			if _, err := client.Mutex(fmt.Sprint("many/", i)).Acquire(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	t.Logf("%d sessions, and a lock for each, in %v", n, time.Since(begun))
	if err := backend.Close(); err != nil { // skip closing each session: the cluster ends with the test
		t.Error(err)
	}
}
