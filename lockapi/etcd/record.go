package etcd

import (
	"encoding/json"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

// recordKey starts session keys, after the prefix. They contain no slash, so they are in no queue.
const recordKey = "lockd:session:"

// A record is a session's state in etcd, attached to its lease. Every write for the session is
// conditional on the record being unchanged, so a delayed write cannot take effect after the
// session has ended or been resumed by another process.
type record struct {
	Process string       `json:"process"` // the process that uses the session
	Secret  api.Secret   `json:"secret"`  // hashed
	Label   string       `json:"label,omitempty"`
	TTL     api.Duration `json:"ttl"`
}

func (b *Backend) recordOf(id api.SessionID) string {
	return fmt.Sprintf("%s%s%x", b.prefix, recordKey, uint64(id))
}

// encodeValue encodes a record or a content.
func encodeValue(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic("etcd: " + err.Error()) // these types always marshal
	}
	return string(text)
}
