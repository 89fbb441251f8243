package workload

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A history has types of its own, so that other services can have histories too. These
// functions convert what the lock machine is asked and answers.

var modes = map[fsm.Mode]history.Mode{fsm.Exclusive: history.Exclusive, fsm.Shared: history.Shared, fsm.Counted: history.Permits}

// Wants converts the names of an acquire.
func Wants(wants []fsm.LockSpec) (all []history.Want) {
	for _, w := range wants {
		all = append(all, history.Want{Name: w.Name, Mode: modes[w.Mode], Permits: uint32(w.Permits), Limit: uint32(w.Limit)})
	}
	return all
}

// Holders converts the holders that an inspection saw.
func Holders(holders []fsm.HolderView) (all []history.Holder) {
	for _, h := range holders {
		all = append(all, history.Holder{
			Session: uint64(h.Session), Owner: h.Owner, Mode: modes[h.Mode], Permits: uint32(h.Permits), Token: uint64(h.Token)})
	}
	return all
}

// Outcome converts the status of an answer.
func Outcome(s fsm.Status) (status history.Status, code string) {
	switch s {
	case fsm.StatusOK:
		return history.OK, ""
	case fsm.StatusSessionGone:
		return history.Fail, history.NoSession
	}
	return history.Fail, s.String() // the machine's names are those of history's other codes
}

// Position returns the position of an answer, or nil if no log entry gave it.
func Position(r fsm.Result) *history.Position {
	if r.Index == 0 {
		return nil
	}
	return &history.Position{Index: uint64(r.Index), Order: r.Order}
}

// SetGrant records in o which grant an acquire got.
func SetGrant(o *history.Op, r fsm.Result) {
	o.Grant, o.Count = uint64(r.Grant), r.Count
	o.Tokens = []uint64{uint64(r.Token)}
	for _, token := range r.Rest.All() {
		o.Tokens = append(o.Tokens, uint64(token))
	}
}
