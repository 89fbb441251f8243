package jsondoc

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// MemberChange is the request of POST /v1/members. It converts to and from admin.MemberChange.
type MemberChange struct {
	Action   admin.MemberAction `json:"action"`
	ID       string             `json:"id,omitempty"`
	Address  string             `json:"address,omitempty"`
	Old      string             `json:"old,omitempty"`
	NonVoter bool               `json:"non_voter,omitempty"`
	DryRun   bool               `json:"dry_run,omitempty"`
}

// Progress is one server-sent event of POST /v1/members: a step, or at the end either Done or an
// error. A stream that ends otherwise leaves the outcome unknown.
type Progress struct {
	Step  string `json:"step,omitempty"`
	Done  bool   `json:"done,omitempty"`
	Error string `json:"error,omitempty"`
	Code  string `json:"code,omitempty"`
}

// Revoke is the request of POST /v1/locks/{name}/revoke. The fields are pointers because an empty
// string is probably an unset variable in a script, and must not mean "all holds".
type Revoke struct {
	Session *string `json:"session,omitempty"`
	Token   *string `json:"token,omitempty"`
}

// Person is an admin.Person in a request, and converts to and from one.
type Person struct {
	Who  string `json:"who,omitempty"`
	User string `json:"user,omitempty"`
	Key  string `json:"hold_key,omitempty"`
}

// HoldRequest is the request of POST /v1/locks/{name}/hold.
type HoldRequest struct {
	Person
	Why       string `json:"why,omitempty"`
	MaxHoldMS *int64 `json:"max_hold_ms,omitempty"` // 0 means no expiry; nil keeps the current one
	WaitMS    int64  `json:"wait_ms,omitempty"`
}

// FreeRequest is the request of POST /v1/locks/{name}/free.
type FreeRequest struct {
	Person
	Force bool `json:"force,omitempty"`
}

// Finalize is the request of POST /v1/upgrade/finalize.
type Finalize struct {
	DryRun bool `json:"dry_run,omitempty"`
}

// Restored is the response of POST /v1/restore.
type Restored struct {
	Floor   api.Token `json:"floor,string"` // all new tokens are higher
	GraceMS int64     `json:"grace_ms"`     // no locks are granted for this long
	Keys    int       `json:"keys"`         // etcd keys without a lease
	// Holds and WithoutExpiry are as in admin.Restored.
	Holds         int      `json:"holds"`
	WithoutExpiry []string `json:"without_expiry,omitempty"`
}
