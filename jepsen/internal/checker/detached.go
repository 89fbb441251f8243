package checker

import (
	"cmp"
	"math"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// changesDetached reports whether o, if it takes effect, replaces or ends its lock's detached hold.
func changesDetached(o *history.Op) bool {
	return o.Kind == history.Detach || o.Kind == history.Finish || o.Frees
}

// parkedStages returns the stages whose grants change hands.
func parkedStages(h history.History) map[uint64]bool {
	stages := make(map[uint64]bool)
	for i := range h {
		if h[i].Parks {
			stages[h[i].Stage] = true
		}
	}
	return stages
}

// addLapses adds the expiry of each detached hold. It can take effect at any time after the max
// hold, less the tolerated drift, so a hold that ends earlier makes the history non-linearizable.
func addLapses(h history.History) history.History {
	next := 0
	for i := range h {
		next = max(next, h[i].ID+1)
	}
	all := slices.Clip(h)
	for i := range h {
		if o := &h[i]; o.Kind == history.Detach {
			life := int64(float64(o.MaxHold) * (1 - drift))
			all = append(all, history.Op{
				ID: next + i, Client: o.Client, Kind: history.Lapse, Stage: o.Stage,
				Call: min(o.Call, math.MaxInt64-life) + life, Status: history.Unknown,
			})
		}
	}
	return all
}

// stageLocks returns the lock of each stage, given that of each grant.
func stageLocks(h history.History, grants map[grantKey]string) map[uint64]string {
	stages := make(map[uint64]string)
	for i := range h {
		if name, known := grants[grantOf(&h[i])]; known && h[i].Kind == history.Detach {
			stages[h[i].Stage] = name
		}
	}
	return stages
}

// withoutUncertainStages leaves to the search each part in which a detach, a resume, a finish or a
// release that frees has no position. The witness does not backtrack: once it has ended that
// session or that hold, to explain something else, it can never apply the operation.
func withoutUncertainStages(h history.History) history.History {
	seen := make(map[uint64]int64) // by session: the last response that shows a grant of it
	for i := range h {
		o := &h[i]
		if o.Status == history.OK && (o.Kind == history.Acquire || o.UsesGrant()) {
			seen[o.Session] = max(seen[o.Session], o.Return)
		}
		for _, holder := range o.Holders {
			seen[holder.Session] = max(seen[holder.Session], o.Return)
		}
	}
	parks := parkedStages(h)
	uncertain := func(o history.Op) bool {
		unplaced := o.Indeterminate() || o.Code == history.Abandoned || o.Status == history.OK && o.At == nil
		return unplaced && (changesDetached(&o) || o.Resumes() && (parks[o.Stage] || seen[o.Session] >= o.Call))
	}
	if !slices.ContainsFunc(h, uncertain) {
		return h
	}
	omitted := make(map[int]bool)
	parts, _ := partition(h)
	for _, part := range parts {
		if !slices.ContainsFunc(part, uncertain) {
			continue
		}
		for i := range part {
			omitted[part[i].ID] = !endsSession(&part[i]) // which other parts share
		}
	}
	return slices.DeleteFunc(slices.Clone(h), func(o history.Op) bool { return omitted[o.ID] })
}

// lapsesBefore returns the lapses of the locks' detached holds that might have preceded o, the
// earliest first.
func (w *witness) lapsesBefore(o *history.Op, names []string) (all []*history.Op) {
	var stages []uint64
	for _, name := range names {
		if stage, token := w.state.Stage(name); stage != 0 && (token == 0 || mayBeGone(w.lastHeld[token], o)) {
			stages = append(stages, stage)
		}
		for _, stage := range w.state.ParkedStages(name) {
			if mayBeGone(w.lastValid[w.rules.Tickets.Of(stage).Key], o) {
				stages = append(stages, stage)
			}
		}
	}
	if len(stages) == 0 {
		return nil
	}
	for _, u := range w.unknown {
		if u.Kind == history.Lapse && u.Call <= o.Return && slices.Contains(stages, u.Stage) {
			all = append(all, u)
		}
	}
	slices.SortStableFunc(all, func(a, b *history.Op) int { return cmp.Compare(a.Call, b.Call) })
	return all
}
