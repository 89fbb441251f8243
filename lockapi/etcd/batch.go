package etcd

import (
	"errors"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// batchSizeMax fits etcd's default --max-txn-ops of 128, which also counts the one operation that
// is nested in a delete, or the one that reads the drawn keys.
const batchSizeMax = 127

// A batchLimit is how many keys one transaction may read or delete. No request reveals etcd's
// limits, so they are learned from its refusals. The zero value is ready to use.
type batchLimit struct{ learned atomic.Int64 }

func (l *batchLimit) size() int {
	if learned := l.learned.Load(); learned > 0 {
		return int(learned)
	}
	return batchSizeMax
}

// inBatches calls send for consecutive parts of all, until it fails. A part that etcd finds too
// large is sent again in halves, so that error is returned only for a single element.
func inBatches[T any](l *batchLimit, all []T, send func(some []T) error) error {
	for len(all) > 0 {
		n := min(len(all), l.size())
		switch err := send(all[:n]); {
		case err == nil:
			all = all[n:]
		case isTooLarge(err) && n > 1:
			l.learned.Store(int64(n / 2))
		default:
			return err
		}
	}
	return nil
}

// isTooLarge reports whether a request exceeds --max-txn-ops or --max-request-bytes.
func isTooLarge(err error) bool {
	theirs := rpctypes.Error(err)
	return errors.Is(theirs, rpctypes.ErrTooManyOps) || errors.Is(theirs, rpctypes.ErrRequestTooLarge)
}
