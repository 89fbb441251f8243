// Package jsondoc defines the JSON documents that the HTTP API and the command line share.
package jsondoc

import (
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Lock is the JSON of a lock, as in `lockd show --json` and GET /v1/locks/{name}.
// Numbers that may exceed 2^53 are decimal strings. The lists are never null.
type Lock struct {
	Name  string      `json:"name"`
	Kind  string      `json:"kind"`  // lock, semaphore; empty if it is free
	Limit api.Permits `json:"limit"` // 0 unless a semaphore
	// PermitsHeld is the sum over all of a semaphore's holders, listed or not.
	PermitsHeld api.Permits `json:"permits_held,omitempty"`
	// HolderCount and WaiterCount are totals. Each list has at most 1,000 entries.
	HolderCount uint32   `json:"holder_count"`
	WaiterCount uint32   `json:"waiter_count"`
	Holders     []Holder `json:"holders"`
	Waiters     []Waiter `json:"waiters"`
	// Blocker is set if the name is taken, but not because of its own holders.
	Blocker *Blocker `json:"blocker,omitempty"`
	// Blocked has one sentence for each holder that is itself waiting for another lock.
	Blocked []string `json:"blocked,omitempty"`
	// Stored is the lock's value, if any, even while the lock is free.
	Stored *Stored `json:"stored,omitempty"`
}

// A Blocker is the earlier waiter that a new request would wait for.
type Blocker struct {
	Who string `json:"who"`
}

// newBlocker returns Lock.Blocker.
func newBlocker(a api.Availability) *Blocker {
	if a.Waiter == nil {
		return nil
	}
	return &Blocker{Who: backend.WaiterName(a.Waiter)}
}

// Stored is the value of a lock: see Grant.Store. It is zero if there is none.
type Stored struct {
	Value  string    `json:"value,omitempty"`        // if it is UTF-8
	Base64 []byte    `json:"value_base64,omitempty"` // otherwise
	Token  api.Token `json:"token,string"`           // of the hold that stored it
	AgeMS  int64     `json:"age_ms"`
}

// NewStored converts a value to its JSON form.
func NewStored(v api.Stored) Stored {
	d := Stored{Value: v.Value, Token: v.Token, AgeMS: millis(v.Age)}
	if !utf8.ValidString(v.Value) {
		d.Value, d.Base64 = "", []byte(v.Value)
	}
	return d
}

// Holder is one hold of a lock.
type Holder struct {
	Session     api.SessionID `json:"session,string"`
	Label       string        `json:"label"`
	Identity    string        `json:"identity,omitempty"` // the client's policy name, or its address
	Owner       string        `json:"owner"`              // "" unless the program gave one
	Mode        string        `json:"mode"`               // exclusive, shared, permits
	Permits     api.Permits   `json:"permits"`
	Count       uint32        `json:"count"` // grants of the hold
	Token       api.Token     `json:"token,string"`
	HeldMS      int64         `json:"held_ms"`
	ExpiresInMS *int64        `json:"expires_in_ms"` // unless renewed; 0 if overdue, null if never
	Who         string        `json:"who,omitempty"` // the person or Terraform run; see Note
	Why         string        `json:"why,omitempty"`
	Manual      bool          `json:"manual,omitempty"`   // it is a manual hold
	KeyHash     string        `json:"key_hash,omitempty"` // by which a client recognizes its own manual hold

	Listens bool `json:"listens,omitempty"` // it accepts recalls
	Wanted  bool `json:"wanted,omitempty"`  // it has been recalled
}

// Asked is the JSON of `lockd ask --json` and POST /v1/locks/{name}/ask. It describes the holders
// as they were just before. The lists are never null, and have at most 1,000 entries together.
type Asked struct {
	Name         string   `json:"name"`
	HolderCount  uint32   `json:"holder_count"`
	Asked        []Holder `json:"asked"`
	NotListening []Holder `json:"not_listening"`
}

// NewAsked converts a lock whose holders were asked to release it.
func NewAsked(v api.LockView) Asked {
	d := Asked{Name: v.Name, HolderCount: v.Holds, Asked: []Holder{}, NotListening: []Holder{}}
	for _, h := range NewLock(v).Holders {
		if h.Listens {
			d.Asked = append(d.Asked, h)
		} else {
			d.NotListening = append(d.NotListening, h)
		}
	}
	return d
}

// Waiter is one entry in a lock's queue.
type Waiter struct {
	Session   api.SessionID `json:"session,string"`
	Label     string        `json:"label"`
	Owner     string        `json:"owner"`
	Mode      string        `json:"mode"`
	Permits   api.Permits   `json:"permits"`
	Position  uint32        `json:"position"` // from 1
	WaitingMS int64         `json:"waiting_ms"`
	Who       string        `json:"who,omitempty"`
	Why       string        `json:"why,omitempty"`

	Disconnected bool `json:"disconnected,omitempty"` // it is not granted until its client returns
	Skipped      bool `json:"skipped,omitempty"`      // later requests go first
	Reenters     bool `json:"reenters,omitempty"`     // its owner holds this lock, and waits for its others
}

// NewLock converts a lock to its JSON form.
func NewLock(v api.LockView) Lock {
	d := Lock{
		Name: v.Name, Kind: backend.KindName(v.Kind), Limit: v.Limit, HolderCount: v.Holds, WaiterCount: v.Waits,
		Holders: make([]Holder, 0, len(v.Holders)),
		Waiters: make([]Waiter, 0, len(v.Waiters)),
		Blocker: newBlocker(v.Availability()), PermitsHeld: v.PermitsHeld,
	}
	for i := range v.Holders {
		h := &v.Holders[i]
		owner, n := admin.OwnerOf(h)
		d.Holders = append(d.Holders, Holder{
			Session: h.Session, Label: h.Label, Identity: h.Identity, Owner: owner,
			Mode:    backend.ModeName(h.Mode),
			Permits: h.Permits,
			Count:   h.Count, Token: h.Token, HeldMS: millis(h.Held + api.Duration(n.Before)), ExpiresInMS: expiry(h),
			Who: n.Holder(), Why: n.Why(), Listens: h.Listens, Wanted: h.Recalled,
			Manual: n.Operation == admin.NoteByHand, KeyHash: n.KeyHash,
		})
	}
	for i := range v.Waiters {
		w := &v.Waiters[i]
		owner, n := admin.OwnerOf(&api.HolderView{Session: w.Session, Label: w.Label, Owner: w.Owner})
		d.Waiters = append(d.Waiters, Waiter{
			Session: w.Session, Label: w.Label, Owner: owner, Mode: backend.ModeName(w.Mode),
			Permits: w.Permits, Who: n.Holder(), Why: n.Why(),
			Position: w.Position, WaitingMS: millis(w.Waiting), Disconnected: w.Disconnected, Skipped: w.Skipped,
			Reenters: w.Reenters,
		})
	}
	for _, link := range backend.ShownLinks(v.WaitChain) {
		d.Blocked = append(d.Blocked, link.String())
	}
	if v.Stored.Value != "" {
		stored := NewStored(v.Stored)
		d.Stored = &stored
	}
	return d
}

// expiry returns the time until a hold expires, or nil if it never does.
func expiry(h *api.HolderView) *int64 {
	if !h.Ends() {
		return nil
	}
	left := millis(h.Expires)
	return &left
}

// millis rounds down, and clamps a negative duration to 0.
func millis(d api.Duration) int64 { return int64(max(d, 0) / api.Millisecond) }
