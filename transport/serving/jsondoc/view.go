package jsondoc

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// View converts a lock back, so that a client can describe it and ask about its availability. The
// result has no wait chain, stored value or OnlyLimits, and its times are whole milliseconds.
func (d *Lock) View() api.LockView {
	v := api.LockView{
		Name: d.Name, Kind: named(d.Kind, backend.KindName, api.KindLock, api.KindSemaphore),
		Limit: d.Limit, Holds: d.HolderCount, Waits: d.WaiterCount, PermitsHeld: d.PermitsHeld,
	}
	for i := range d.Holders {
		v.Holders = append(v.Holders, d.Holders[i].View())
	}
	for _, w := range d.Waiters {
		v.Waiters = append(v.Waiters, api.WaiterView{
			Session: w.Session, Label: w.Label, Mode: modeOf(w.Mode), Permits: w.Permits,
			Owner:    encodeOwner(w.Owner, w.Label, admin.Note{Who: w.Who, Info: w.Why}),
			Position: w.Position, Waiting: duration(w.WaitingMS), Disconnected: w.Disconnected, Skipped: w.Skipped,
			Reenters: w.Reenters,
		})
	}
	return v
}

// View converts a holder back: see Lock.View.
func (d *Holder) View() api.HolderView {
	n := admin.Note{KeyHash: d.KeyHash, Who: d.Who, Info: d.Why}
	if d.Manual {
		n.Operation = admin.NoteByHand
	}
	if who, ok := strings.CutSuffix(d.Who, " ("+d.Identity+")"); ok && d.Label == "" {
		n.Who, n.Identity = who, d.Identity
	}
	h := api.HolderView{
		Session: d.Session, Label: d.Label, Identity: d.Identity, Owner: encodeOwner(d.Owner, d.Label, n),
		Mode: modeOf(d.Mode), Held: duration(d.HeldMS),
		Permits: d.Permits, Count: d.Count, Token: d.Token, Expires: api.KeyTTLMax,
		Listens: d.Listens, Recalled: d.Wanted,
	}
	if d.ExpiresInMS != nil {
		h.Expires = duration(*d.ExpiresInMS)
	}
	return h
}

// encodeOwner is the inverse of admin.OwnerOf.
func encodeOwner(owner, label string, n admin.Note) string {
	switch {
	case n.Who == "" && n.Info == "":
		return owner
	case label == "":
		return n.String()
	}
	return admin.NotedOwner(admin.OwnerPrefix, n.Who, n.Info)
}

func modeOf(name string) api.Mode {
	return named(name, backend.ModeName, api.Exclusive, api.Shared, api.Counted)
}

// named returns the value that has a name, or the zero value.
func named[T any](name string, nameOf func(T) string, values ...T) (none T) {
	for _, v := range values {
		if nameOf(v) == name {
			return v
		}
	}
	return none
}

func duration(millis int64) api.Duration { return api.Duration(millis) * api.Millisecond }
