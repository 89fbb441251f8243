package jepsen

import (
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// describeChecks lists what a history could be checked for. It depends on nothing else, so a saved
// history gets the same lists.
func (r *Result) describeChecks(h history.History) {
	has := func(matches func(history.Op) bool) bool { return slices.ContainsFunc(h, matches) }
	r.Checked = []string{"mutual exclusion, and one order of calls that explains the responses"}
	r.describeTokens(h)
	if has(func(o history.Op) bool { return o.Kind == history.Detach && o.Status == history.OK }) {
		r.Checked = append(r.Checked, "a detached lock stays held until its end, and has one resumer at a time")
	}
	if has(func(o history.Op) bool { return o.TTL > 0 }) {
		r.Checked = append(r.Checked, "no session expires early")
	} else {
		r.NotChecked = append(r.NotChecked, "expiry: no session has a TTL")
	}
	const queues = "FIFO order, and that a free lock is granted"
	if r.Witnessed == 0 {
		r.NotChecked = append(r.NotChecked, queues+": the service reports no log positions")
		return
	}
	r.Checked = append(r.Checked, queues)
	if has(func(o history.Op) bool { return o.Kind == history.Store && o.Status == history.OK }) {
		r.Checked = append(r.Checked, "a lock's value is the last one stored")
	}
}

func (r *Result) describeTokens(h history.History) {
	hasToken := func(o history.Op) bool { return len(o.Tokens) > 0 && slices.Max(o.Tokens) > 0 }
	checked, omitted := "tokens increase for each name, and across names", ""
	switch order := h.TokenOrder(); {
	case !slices.ContainsFunc(h, hasToken):
		checked, omitted = "", "fencing tokens: the history has none"
	case order == history.PerName:
		checked, omitted = "tokens increase for each name", "tokens across names: the service does not promise their order"
	case order == history.AcrossNames:
		omitted = "concurrent acquires' tokens across names: the service does not draw them in one step"
	case order == "" && r.Witnessed == 0:
		checked = "tokens increase for each name, and across names that are acquired together"
	}
	if checked != "" {
		r.Checked = append(r.Checked, checked)
	}
	if omitted != "" {
		r.NotChecked = append(r.NotChecked, omitted)
	}
}

// describeHolds is describeChecks for holds.
func (r *Result) describeHolds(holds []history.Hold) {
	r.Checked = []string{"no two clients rely on conflicting holds at the same time"}
	r.NotChecked = []string{"linearizability: the clients recorded their holds, and not their calls"}
	if slices.ContainsFunc(holds, func(h history.Hold) bool { return h.Token != 0 }) {
		r.Checked = append(r.Checked, "tokens increase")
	} else {
		r.NotChecked = append(r.NotChecked, "fencing tokens: the holds have none")
	}
}
