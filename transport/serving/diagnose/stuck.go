package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// StuckLock is the check for a grant that has lasted for stuckAfter, while history.UnservedWaits
// behind it have ended unserved within history.UnservedWindow.
//
// Neither fact is enough. A leader holds its lock for months, with standbys in the queue, and
// waits for a busy lock time out although no holder is at fault.
const StuckLock = "stuck-lock"

const (
	stuckAfter = time.Minute
	// stuckBatch is how many grants or jobs a poll examines while it blocks the state machine.
	stuckBatch = 200
	// stuckSamplesMax bounds the series of one scrape, because clients choose the labels.
	stuckSamplesMax = 20
)

// A stuckLock is a name with at least one stuck grant.
type stuckLock struct {
	name   string
	oldest api.HolderView
	others int // further holds that are stuck: readers, or holders of permits
}

// findStuck finds none if the node's state cannot be trusted, which notReady reports.
func findStuck(n *Node) (all []stuckLock) {
	var now api.Instant
	if n.Look == nil || n.Unserved == nil || n.Look(func(v fsm.BriefView) { now = v.Now() }) != nil {
		return nil
	}
	var runs map[api.GrantID]bool // read when the first grant needs it
	for _, u := range n.Unserved(now) {
		grants := grantsAhead(n.Look, &u)
		if len(grants) > 0 && runs == nil {
			runs = runningGrants(n.Look)
		}
		grants = slices.DeleteFunc(grants, func(g fsm.Grant) bool { return runs[g.ID] })
		slices.SortFunc(grants, func(a, b fsm.Grant) int { return cmp.Compare(a.Holder.Token, b.Holder.Token) })
		grants = slices.CompactFunc(grants, func(a, b fsm.Grant) bool { return a.Holder.Token == b.Holder.Token })
		if len(grants) > 0 {
			all = append(all, stuckLock{u.Name, grants[0].Holder, len(grants) - 1})
		}
	}
	slices.SortFunc(all, func(a, b stuckLock) int { return cmp.Compare(a.oldest.Token, b.oldest.Token) })
	return all
}

// grantsAhead returns the old grants that were held when each of a name's last waits ended, except
// those that are meant to keep others out.
func grantsAhead(look func(func(fsm.BriefView)) error, u *history.Unserved) (all []fsm.Grant) {
	add := func(g fsm.Grant) {
		isWaiters := slices.ContainsFunc(u.Last[:], func(d history.Departure) bool { return d.Converts == g.ID })
		if !isWaiters && !g.Leads && (!g.Holder.Manual || isDetached(&g.Holder)) && !g.Holder.IsMinHold() {
			all = append(all, g)
		}
	}
	var at, end fsm.GrantCursor
	for more := true; more; more = at != end {
		err := look(func(v fsm.BriefView) {
			// A hold that began after the first of the waits is not to blame for its predecessor.
			age := max(api.Duration(stuckAfter), v.Now().Sub(u.Last[0].At)+1)
			at = v.GrantsOlderThan(u.Name, age, at, stuckBatch, add)
		})
		if err != nil {
			return nil
		}
	}
	return all
}

// isDetached reports whether a hold waits for a worker. Below api.LevelParks, it is a manual one.
func isDetached(h *api.HolderView) bool {
	n, _ := admin.NoteOf(h)
	return n.Operation == admin.NoteDetached
}

// runningGrants returns the grants of jobs, which have their own alarm.
func runningGrants(look func(func(fsm.BriefView)) error) map[api.GrantID]bool {
	runs := make(map[api.GrantID]bool)
	add := func(id api.GrantID) { runs[id] = true }
	for after, more := "", true; more; more = after != "" {
		if look(func(v fsm.BriefView) { after = v.RunningGrants(after, stuckBatch, add) }) != nil {
			break
		}
	}
	return runs
}

func stuckLocks(s *Survey) (all []Finding) {
	for _, l := range s.stuck {
		problem := fmt.Sprintf("%q has been held by %s for %v, and at least %d waits for it have ended unserved "+
			"in the last %.0f minutes", l.name, l.holder(), time.Duration(l.oldest.Held).Truncate(time.Second),
			history.UnservedWaits, history.UnservedWindow.Minutes())
		if l.others > 0 {
			problem += fmt.Sprintf("; it is the oldest of %d such holds", l.others+1)
		}
		all = append(all, Finding{Locks: []string{l.name}, Problem: problem, Remedy: l.remedy()})
	}
	return all
}

func (l *stuckLock) remedy() string {
	revoke := usertext.Command(fmt.Sprintf("lockd revoke --force --token %d", l.oldest.Token), l.name)
	if isDetached(&l.oldest) {
		if l.oldest.Manual { // a worker can be its guest, with another token
			revoke = usertext.Command("lockd revoke --force", l.name)
		}
		return "see whether its job is still in the queue, and has a worker; if the job is lost, run " + revoke
	}
	return fmt.Sprintf("see whether the holder waits for another lock (%s); if it hangs, stop it, or run %s",
		usertext.Command("lockd show --why", l.name), revoke)
}

func (l *stuckLock) holder() string { return usertext.Line(display.Holder(&l.oldest)) }

// A StuckSample is a stuck lock's metric. Its strings are printable.
type StuckSample struct {
	Name, Holder string
	Held         time.Duration
}

// Sample returns the metric's value and labels.
func (s StuckSample) Sample() (value float64, labels []string) {
	return s.Held.Seconds(), []string{s.Name, s.Holder}
}

// StuckSamples returns the oldest stuck locks that the caller is allowed to read.
func (s *Survey) StuckSamples(caller *access.Caller) (all []StuckSample) {
	for _, l := range s.stuck {
		// Two names can be alike once they are printable, and a repeated series fails the scrape.
		name := usertext.Line(l.name)
		isListed := slices.ContainsFunc(all, func(other StuckSample) bool { return other.Name == name })
		if len(all) < stuckSamplesMax && !isListed && caller.May(access.Read, l.name) {
			all = append(all, StuckSample{name, l.holder(), time.Duration(l.oldest.Held)})
		}
	}
	return all
}
