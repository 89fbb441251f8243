package etcd

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Another program's key deploy/version is in the queue of the lock deploy. It counts as a holder,
// as it does for etcdctl lock, but nothing will release it. So whoever meets it is told its name
// and the remedy, and a list does not show it as a lock.

const (
	// keyShownMax bounds how many characters of a key a message quotes.
	keyShownMax = 200
	// foreignNoteInterval is well below the age at which package trouble discards a note.
	foreignNoteInterval = time.Second
)

// leaseIn returns the lease ID with which a key's last part begins, or 0. The keys of lockd and of
// etcd's Mutex have one.
func leaseIn(key []byte) uint64 {
	digits, _, _ := bytes.Cut(key[bytes.LastIndexByte(key, '/')+1:], []byte("."))
	id, err := strconv.ParseUint(string(digits), 16, 64)
	if err != nil {
		return 0
	}
	return id
}

// isRequest reports whether a key in a queue is a request for that lock, and not other data. It
// only explains: both kinds block the keys behind them.
func isRequest(kv *mvccpb.KeyValue) bool { return kv.Lease != 0 && leaseIn(kv.Key) == uint64(kv.Lease) }

// describeForeign names a key that is not a request, and the remedy.
func describeForeign(key string) string {
	return fmt.Sprintf("another program's etcd key %.*q (keep locks apart with ?prefix= in the URL)", keyShownMax, key)
}

// foreignAhead names a key that is ahead of p and is not a request, or returns nil. The first such
// key that never expires is logged too, because a wait without a deadline gets no error. b.mu is
// held.
func (b *Backend) foreignAhead(n *name, p *queueKey) error {
	for _, s := range n.others {
		if s.foreign && s.created < p.created {
			why := "waiting for " + describeForeign(s.key)
			if s.lasting {
				b.warning.Do(func() { b.trouble.Warn(why) })
			}
			return errors.New(why)
		}
	}
	return nil
}
