package etcd

import (
	"context"
	"fmt"
	"slices"
	"sync"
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

// A name's acquires go to etcd one at a time. Those whose callers leave before their turn must not
// be written, or the lock would be unusable until they all have been.
func TestAbandonedAcquiresAreNotWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		lock := s.client(t).Mutex("x")
		require.NoError(t, storetest.Hold(t, lock).Release(t.Context()))
		var puts atomic.Int32
		slow := make(chan struct{})
		s.lost = func(txn *transaction) bool {
			if txn.then[0].IsPut() {
				puts.Add(1)
				<-slow
			}
			return false
		}
		ctx, leave := context.WithCancel(t.Context())
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				_, err := lock.Acquire(ctx)
				assert.ErrorIs(t, err, context.Canceled)
			})
		}
		synctest.Wait()
		leave()
		all.Wait()
		close(slow)
		synctest.Wait()
		assert.EqualValues(t, 1, puts.Load(), "only the first was in flight")
		storetest.Hold(t, lock)
	})
}
