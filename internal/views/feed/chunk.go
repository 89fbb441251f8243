package feed

import "github.com/lockd-io/lockd/fsm/api"

// A chunk is a reusable segment of a feed.
type chunk struct {
	records [chunkSize]record
	details *[chunkSize]detail // parallel to the records; nil until a change needs one
	size    int
	text    int
}

// A record is the part of an api.Change that nearly every change uses.
type record struct {
	index    api.Index
	at       api.Instant
	name     string
	owner    string
	identity string
	grant    api.GrantID
	token    api.Token
	until    api.Instant
	permits  api.Permits
	kind     api.ChangeKind
	why      api.Status
	mode     api.Mode
	byValue  bool
	optional bool
	prefix   bool
	unheld   bool
}

// A detail is the rest of an api.Change. It is zero unless a session, a wait or an alias
// is involved.
type detail struct {
	session api.SessionID
	label   string
	alias   string
	turn    api.WaiterID
	within  api.GrantRef
}

// add appends a change. The chunk must not be full. It writes the fields in place, because a
// composite literal would be built on the stack and copied, which takes longer.
func (c *chunk) add(x *api.Change) {
	r := &c.records[c.size]
	r.index = x.Index
	r.at = x.At
	r.name = x.Name
	r.owner = x.Owner
	r.identity = x.Identity
	r.grant = x.Grant
	r.token = x.Token
	r.until = x.Until
	r.permits = x.Permits
	r.kind = x.Kind
	r.why = x.Reason
	r.mode = x.Mode
	r.byValue = x.ByValue
	r.optional = x.Optional
	r.prefix, r.unheld = x.Prefix, x.Unheld
	if x.Session != 0 || x.Label != "" || x.Alias != "" || x.Turn != 0 || x.Within != (api.GrantRef{}) {
		if c.details == nil {
			c.details = new([chunkSize]detail)
		}
		d := &c.details[c.size]
		d.session = x.Session
		d.label = x.Label
		d.alias = x.Alias
		d.turn = x.Turn
		d.within = x.Within
	}
	c.size++
}

// change returns the change at a position.
func (c *chunk) change(i uint64) api.Change {
	r := &c.records[i]
	x := api.Change{
		Index: r.index, At: r.at, Name: r.name, Owner: r.owner, Grant: r.grant, Token: r.token,
		Until: r.until, Permits: r.permits, Kind: r.kind, Reason: r.why, Mode: r.mode,
		ByValue: r.byValue, Optional: r.optional, Prefix: r.prefix, Unheld: r.unheld, Identity: r.identity,
	}
	if c.details != nil {
		d := &c.details[i]
		x.Session = d.session
		x.Label = d.label
		x.Alias = d.alias
		x.Turn = d.turn
		x.Within = d.within
	}
	return x
}

// reset empties the chunk. It keeps the details array, so that a full feed does not allocate.
func (c *chunk) reset() {
	clear(c.records[:])
	c.size, c.text = 0, 0
	if c.details != nil {
		clear(c.details[:])
	}
}
