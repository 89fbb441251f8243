package jsondoc

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Event is the JSON of an api.Change, as in GET /v1/events and `lockd watch --json`.
type Event struct {
	Index   api.Index     `json:"index"` // log index, the same on all nodes
	AtMS    int64         `json:"at_ms"` // machine time
	Kind    string        `json:"kind"`  // granted, extended, ended, queued, left
	Reason  string        `json:"reason,omitempty"`
	Name    string        `json:"name"`
	Session api.SessionID `json:"session,string"` // 0 if it has none
	Label   string        `json:"label,omitempty"`
	Owner   string        `json:"owner,omitempty"`
	Who     string        `json:"who,omitempty"`
	Why     string        `json:"why,omitempty"`
	Mode    string        `json:"mode"`
	Permits api.Permits   `json:"permits,omitempty"`
	Grant   api.GrantID   `json:"grant,omitempty,string"`
	Token   api.Token     `json:"token,omitempty,string"`
}

// NewEvent converts a change to its JSON form. Reason is omitted for a normal release or a granted
// wait.
func NewEvent(e *api.Change) Event {
	owner, n := admin.OwnerOf(&api.HolderView{Session: e.Session, Label: e.Label, Owner: e.Owner})
	d := Event{
		Index: e.Index, AtMS: int64(e.At) / int64(api.Millisecond), Kind: e.Kind.String(), Name: e.Name, Session: e.Session,
		Label: e.Label,
		Owner: owner, Mode: backend.ModeName(e.Mode), Permits: e.Permits, Grant: e.Grant,
		Token: e.Token, Who: n.Holder(), Why: n.Why(),
	}
	if e.Reason != 0 && e.Reason != api.StatusOK {
		d.Reason = e.Reason.String()
	}
	return d
}
