package workload

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/capability"
)

// Package history has its own types, so that it can describe other services. These functions
// convert the state machine's commands and results.

var modes = map[api.Mode]history.Mode{
	api.Exclusive: history.Exclusive, api.Shared: history.Shared, api.Counted: history.Permits,
}

// tokenOrders has no entry for a backend that states no order, which the checkers then assume.
var tokenOrders = map[capability.TokenOrder]history.TokenOrder{
	capability.TokensPerName:     history.PerName,
	capability.TokensAcrossNames: history.AcrossNames,
	capability.TokensInSequence:  history.InSequence,
}

// LockSpecs converts the lock specs of an acquire.
func LockSpecs(wants []api.LockSpec) (all []history.LockSpec) {
	for _, w := range wants {
		all = append(all, history.LockSpec{
			Name: w.Name, Mode: modes[w.Mode], Permits: uint32(w.Permits), Limit: uint32(w.Limit),
		})
	}
	return all
}

// Holders converts the holders that an inspection saw.
func Holders(holders []api.HolderView) (all []history.Holder) {
	for _, h := range holders {
		all = append(all, history.Holder{
			Session: uint64(h.Session), Owner: h.Owner, Mode: modes[h.Mode], Permits: uint32(h.Permits), Token: uint64(h.Token)})
	}
	return all
}

// Outcome converts a result's status.
func Outcome(s api.Status) (status history.Status, code string) {
	switch s {
	case api.StatusOK:
		return history.OK, ""
	case api.StatusSessionGone:
		return history.Fail, history.NoSession
	default:
		return history.Fail, s.String() // the other history codes match the state machine's names
	}
}

// Position returns a result's position, or nil if it did not come from a log entry.
func Position(r api.Result) *history.Position {
	if r.Index == 0 {
		return nil
	}
	return &history.Position{Index: uint64(r.Index), Order: r.Order}
}

// SetGrant records an acquire's grant in o.
func SetGrant(o *history.Op, r api.Result) {
	o.Grant, o.Count = uint64(r.Grant), r.Count
	o.Tokens = []uint64{uint64(r.Token)}
	for _, token := range r.Rest.All() {
		o.Tokens = append(o.Tokens, uint64(token))
	}
}
