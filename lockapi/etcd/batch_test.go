//go:build external

package etcd_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// Renewals, lists and deletes adapt to a lower limit. An acquire, which is atomic, cannot.
func TestLowerLimits(t *testing.T) {
	for setting, value := range map[string]string{"--max-txn-ops": "4", "--max-request-bytes": "4096"} {
		t.Run(setting, func(t *testing.T) {
			s, ctx := launch(t, 1, "http", clientv3.Config{}, setting, value), storetest.Context(t)
			u := storetest.User(t, s.url(), lockapi.Options{TTL: 6 * time.Second})
			var grants []*lockapi.Grant
			var specs []lockapi.LockSpec
			for i := range 20 {
				name := fmt.Sprint(strings.Repeat("n", 300), i)
				specs = append(specs, lockapi.Exclusive(name))
				grants = append(grants, storetest.Hold(t, u.Mutex(name)))
			}
			listed, err := storetest.List(ctx, storetest.User(t, s.url(), patient), "")
			require.NoError(t, err)
			require.Len(t, listed, len(grants))

			_, err = storetest.User(t, s.url(), patient).All(specs...).Acquire(ctx)
			require.ErrorIs(t, err, lockapi.ErrLimit)
			require.ErrorContains(t, err, setting)

			first := grants[0].ValidUntil()
			kit.WaitFor(t, "renewals or a loss", func() bool {
				return grants[0].Err() != nil || grants[0].ValidUntil().After(first.Add(3*time.Second))
			})
			for _, g := range grants {
				require.NoError(t, g.Release(ctx))
			}
			require.Empty(t, s.keys())
		})
	}
}
