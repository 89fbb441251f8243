package etcd

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
)

// A queueKey is a local holder's or waiter's key in a name's queue: PREFIX NAME/LEASE.NUMBER,
// attached to its session's lease.
//
// A session reuses its keys: etcd's index keeps a deleted key until a compaction, and each read of
// the queue visits it. So whatever could arrive late also names the key's create revision.
//
// The queue is ordered by create revision, and the holders are the compatible keys at its head, so
// a grant is never written down. A multi-name acquire creates all its keys in one transaction and
// is granted when it heads all their queues. If it must wait, see order.go.
type queueKey struct {
	name    string
	key     string
	content content
	session *session
	created int64         // create revision; 0 until etcd has responded
	written int64         // the revision of its creation, or of its last handoff
	granted api.Index     // the entry that granted it, or 0
	ended   api.Index     // the entry after which it is deleted, or 0
	gone    chan struct{} // closed when it is no longer a predecessor
	draws   bool          // its hold draws a token, and so might have a drawn key
	// deletion is StatusOK once this process has or might have deleted the key, and StatusNotHeld
	// if it was missing. Until then it is StatusSessionGone, because only that prevents an attempt.
	deletion api.Status
}

// A content is the value of a queue key, which other processes and releases read. It is a format:
// see docs/internals/stores.md.
type content struct {
	Process string      `json:"process"`         // the process that uses the session
	Owner   string      `json:"owner,omitempty"` // within the session, whose ID is the key's lease
	Label   string      `json:"label,omitempty"` // of the session
	Mode    api.Mode    `json:"mode"`
	Permits api.Permits `json:"permits,omitempty"`
	Limit   api.Permits `json:"limit,omitempty"`
}

// want returns the spec that the key requests.
func (c *content) want(name string) api.LockSpec {
	w := api.LockSpec{Name: name, Kind: api.KindLock, Mode: c.Mode, Permits: c.Permits, Limit: c.Limit}
	if c.Mode == api.Counted {
		w.Kind = api.KindSemaphore
	}
	return w
}

// valid reports whether this release could have written c.
func (c *content) valid() bool {
	w := c.want("any")
	return w.Validate().Status == 0 &&
		api.ValidText(c.Owner, api.OwnerSizeMax) && api.ValidText(c.Label, api.LabelSizeMax)
}

// newQueueKeys reserves a queue key for each of an acquire's names. b.mu is held.
func (b *Backend) newQueueKeys(s *session, c *api.Command) []*queueKey {
	all := make([]*queueKey, len(c.Specs))
	for i, w := range c.Specs {
		all[i] = &queueKey{
			name: w.Name, key: b.freeKey(s, w.Name), session: s, deletion: api.StatusSessionGone,
			content: content{
				Process: b.process, Owner: c.Owner, Label: s.label, Mode: w.Mode,
				Permits: w.Permits, Limit: w.Limit,
			},
		}
		b.keys[all[i].key] = all[i]
	}
	return all
}

// freeKey returns a session's first key for a name that is neither in etcd nor on its way there.
// The search is cheaper than the read of the queue that follows it. b.mu is held.
func (b *Backend) freeKey(s *session, name string) string {
	stem := fmt.Sprintf("%s%s/%x.", b.prefix, name, uint64(s.id))
	for number := int64(0); ; number++ {
		if key := stem + strconv.FormatInt(number, 16); b.keys[key] == nil {
			return key
		}
	}
}

// exists returns the condition that p is in etcd, and not a later key with its name.
func (p *queueKey) exists() []clientv3.Cmp {
	return []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(p.key), "=", p.created)}
}

// opDelete returns the operation that deletes p's own key or its drawn key, provided that p exists.
func (p *queueKey) opDelete(key string) clientv3.Op {
	//fault:etcd-late-delete p.exists() -> nil
	return clientv3.OpTxn(p.exists(), []clientv3.Op{clientv3.OpDelete(key)}, nil)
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

// contentOf parses a key's value, and ignores unknown fields. Any other value, from a plain etcd
// client or a later release, requests the whole name.
//
// # Safety
//
// Invariant: a key whose value does not parse excludes every key behind it until it is deleted.
// This process never changes that key or its lease.
//
// Assumptions:
//
//   - The state machine accepts every content that parses. Enforced by valid.
//   - A process writes only its own queue keys, and a handoff keeps their values. Enforced by
//     newQueueKeys and handOver.
//   - A later release adds only fields that are safe to ignore. Left to that release:
//     "Extend a layout" in docs/internals/stores.md.
func contentOf(kv *mvccpb.KeyValue) (c content, ours bool) {
	if err := json.Unmarshal(kv.Value, &c); err != nil || !c.valid() {
		return content{Mode: api.Exclusive}, false
	}
	return c, true
}
