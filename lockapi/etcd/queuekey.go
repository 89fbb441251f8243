package etcd

import (
	"encoding/json"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/lockd-io/lockd/fsm/api"
)

// A queueKey is a local holder's or waiter's key in a name's queue: PREFIX NAME/LEASE.NUMBER,
// attached to its session's lease. Keys are never reused, so a delayed release cannot end a newer
// hold.
//
// The queue is ordered by create revision, and the holders are the compatible keys at its head, so
// a grant is never written down. A multi-name acquire creates all its keys in one transaction and
// is granted when it heads all their queues.
type queueKey struct {
	name    string
	key     string
	content content
	session *session
	created int64     // create revision; 0 until etcd has responded
	granted api.Index // the entry that granted it, or 0
	ended   api.Index // the entry after which it is deleted, or 0
}

// A content is the value of a queue key, which other processes read.
type content struct {
	Process string      `json:"process"`         // the process that uses the session
	Owner   string      `json:"owner,omitempty"` // within the session, whose ID is the key's lease
	Label   string      `json:"label,omitempty"` // of the session
	Mode    api.Mode    `json:"mode"`
	Permits api.Permits `json:"permits,omitempty"`
	Limit   api.Permits `json:"limit,omitempty"`

	Token api.Token `json:"token,omitempty"` // if held, and different from the key's mod revision
}

// want returns the spec that the key requests.
func (c *content) want(name string) api.LockSpec {
	w := api.LockSpec{Name: name, Kind: api.KindLock, Mode: c.Mode, Permits: c.Permits, Limit: c.Limit}
	if c.Mode == api.Counted {
		w.Kind = api.KindSemaphore
	}
	return w
}

// newQueueKeys returns a queue key for each of an acquire's names. b.mu is held.
func (b *Backend) newQueueKeys(s *session, c *api.Command) []*queueKey {
	all, number := make([]*queueKey, len(c.Specs)), b.unique()
	for i, w := range c.Specs {
		all[i] = &queueKey{
			name: w.Name, key: fmt.Sprintf("%s%s/%x.%x", b.prefix, w.Name, uint64(s.id), number), session: s,
			content: content{
				Process: b.process, Owner: c.Owner, Label: s.label, Mode: w.Mode,
				Permits: w.Permits, Limit: w.Limit,
			},
		}
	}
	return all
}

// lockOf returns the name whose queue contains a key, or false if there is none.
func (b *Backend) lockOf(key string) (string, bool) {
	end := strings.LastIndexByte(key, '/')
	if end < len(b.prefix) || !strings.HasPrefix(key, b.prefix) {
		return "", false
	}
	name := key[len(b.prefix):end]
	return name, api.ValidName(name)
}

// queueRange returns the key range that contains a name's queue. It also contains the queues of
// names under name + "/".
func (b *Backend) queueRange(name string) (from, to string) {
	return b.prefix + name + "/", b.prefix + name + "0" // the byte after the slash
}

// isOurs reports whether a key belongs to this process. b.mu is held.
func (b *Backend) isOurs(kv *mvccpb.KeyValue) bool {
	c, _ := contentOf(kv)
	return c.Process == b.process || b.keys[string(kv.Key)] != nil
}

// contentOf parses a key's value. Any other value comes from a plain etcd client, whose locks are
// exclusive.
func contentOf(kv *mvccpb.KeyValue) (c content, ours bool) {
	if err := json.Unmarshal(kv.Value, &c); err != nil || c.Mode == 0 {
		return content{Mode: api.Exclusive}, false
	}
	return c, true
}
