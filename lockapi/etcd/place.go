package etcd

import (
	"encoding/json"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/lockd-io/lockd/fsm"
)

// A place is a key of this process in the queue of a name. There is never another with the same key, so a late release cannot end
// a newer hold.
type place struct {
	name    string
	key     string
	content content
	session *session
	created int64     // the revision; 0 until etcd has answered
	granted fsm.Index // the machine's entry that has granted it; 0 before
	ended   fsm.Index // the one after which it is deleted; 0 before
}

// passes tells whether p, which is behind q in the queue, is granted because q has ended here, or may be. Who has held the name beside q may
// go on.
func (p *place) passes(q *place) bool {
	return q.created < p.created && (p.granted == 0 || q.ended > 0 && q.ended <= p.granted)
}

// A content is the value of a place, for other processes.
type content struct {
	Process string      `json:"process"`         // which uses the session
	Seq     fsm.Seq     `json:"seq"`             // of the acquire
	Number  int         `json:"number"`          // of the name in the acquire, from 0
	Names   int         `json:"names"`           // of the acquire
	Owner   string      `json:"owner,omitempty"` // within the session, whose number is the key's lease
	Label   string      `json:"label,omitempty"` // of the session
	Mode    fsm.Mode    `json:"mode"`
	Permits fsm.Permits `json:"permits,omitempty"`
	Limit   fsm.Permits `json:"limit,omitempty"`

	MaxHold fsm.Duration `json:"max_hold,omitempty"`
	Token   fsm.Token    `json:"token,omitempty"` // if it is held, and the token is not the key's last revision
}

// want is what the place is for.
func (c *content) want(name string) fsm.LockSpec {
	w := fsm.LockSpec{Name: name, Kind: fsm.KindLock, Mode: c.Mode, Permits: c.Permits, Limit: c.Limit}
	if c.Mode == fsm.Counted {
		w.Kind = fsm.KindSemaphore
	}
	return w
}

// placesOf makes a place for each name that an acquire wants. b.mu is held.
func (b *Backend) placesOf(s *session, c *fsm.Command) []*place {
	all, number := make([]*place, len(c.Specs)), b.unique()
	for i, w := range c.Specs {
		all[i] = &place{
			name: w.Name, key: fmt.Sprintf("%s%s/%x.%x", b.prefix, w.Name, uint64(s.id), number), session: s,
			content: content{
				Process: b.process, Seq: c.Seq, Number: i, Names: len(c.Specs), Owner: c.Owner, Label: s.label, Mode: w.Mode, Permits: w.Permits, Limit: w.Limit, MaxHold: c.MaxHold,
			},
		}
	}
	return all
}

// lockOf is the name in whose queue a key is; false if it is in none.
func (b *Backend) lockOf(key string) (string, bool) {
	end := strings.LastIndexByte(key, '/')
	if end < len(b.prefix) || !strings.HasPrefix(key, b.prefix) {
		return "", false
	}
	name := key[len(b.prefix):end]
	return name, fsm.ValidName(name)
}

// queueOf is the interval of keys that contains the queue of a name. It also contains the queues of names that begin with
// this one and a slash.
func (b *Backend) queueOf(name string) (from, to string) {
	return b.prefix + name + "/", b.prefix + name + "0" // the byte after the slash
}

// isOurs tells whether a key is a place of this process, or was one when it was read. b.mu is held.
func (b *Backend) isOurs(kv *mvccpb.KeyValue) bool {
	c, _ := contentOf(kv)
	return !b.fenced[fsm.SessionID(kv.Lease)] && (c.Process == b.process || b.places[string(kv.Key)] != nil)
}

// contentOf reads the value of a key. Whoever does not write such values wants the lock exclusively, as all other clients of
// etcd do.
func contentOf(kv *mvccpb.KeyValue) (c content, ours bool) {
	if err := json.Unmarshal(kv.Value, &c); err != nil || c.Mode == 0 {
		return content{Mode: fsm.Exclusive, Names: 1}, false
	}
	return c, true
}
