package etcd

import (
	"encoding/json"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

// recordKey starts session keys, after the prefix. They contain no slash, so they are in no queue.
const recordKey = "lockd:session:"

// recordOf returns the key of a session's record, which is empty and attached to its lease. Every
// write for the session is conditional on the record being unchanged, so a delayed write cannot
// take effect after it was superseded or the session has ended.
func (b *Backend) recordOf(id api.SessionID) string {
	return fmt.Sprintf("%s%s%x", b.prefix, recordKey, uint64(id))
}

// encodeValue encodes the value of a queue key or of its drawn key.
func encodeValue[T content | drawnContent](value T) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic("etcd: " + err.Error()) // these types always marshal
	}
	return string(text)
}
