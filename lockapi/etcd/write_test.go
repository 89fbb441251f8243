package etcd

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// While etcd responds to no write, the rest of a burst waits here. It delays neither a renewal nor
// Close.
func TestWritesInFlightAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		b := s.open(t)
		storetest.Hold(t, join(t, b, lockapi.Options{TTL: time.Hour}).Mutex("x")) // a key for the renewal to verify
		synctest.Wait()
		var holder *session
		for _, only := range b.sessions {
			holder = only
		}
		var sent atomic.Int32
		s.lost = func(txn *transaction) bool {
			if !slices.ContainsFunc(txn.then, clientv3.Op.IsPut) {
				return false
			}
			sent.Add(1)
			<-txn.ctx.Done()
			return true
		}
		began := time.Now()
		results := make(chan error, 3*writesMax)
		for i := range cap(results) {
			go func() {
				_, err := b.write(holder, change{work: workEnqueue, do: []clientv3.Op{clientv3.OpPut(fmt.Sprint(i), "")}})
				results <- err
			}()
		}
		synctest.Wait()
		assert.EqualValues(t, writesMax, sent.Load(), "writes in flight")

		assert.NoError(t, b.renew(holder))
		assert.Zero(t, time.Since(began), "the renewal has waited")

		began = time.Now()
		require.NoError(t, b.Close())
		for range cap(results) {
			require.ErrorIs(t, <-results, backend.ErrClosed)
		}
		assert.Zero(t, time.Since(began), "writes have outlasted Close")
	})
}
