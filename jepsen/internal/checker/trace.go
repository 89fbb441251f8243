package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/jepsen/history"
)

// CrossProtocol checks clients of any protocol that have only the lock names in common:
//
//   - No two consider a lock held at the same time, unless both hold it shared or it was
//     force-released.
//   - No token is used twice, and each exceeds the tokens of all earlier holds, of any name.
//   - Unauthorized requests are rejected.
//   - While the cluster is healthy, a requested lock is granted within timeout, and no waiter is
//     passed over for longer than that.
//   - A client never sees its own pending release.
//   - A job has one run at a time, and none too soon after a success.
//   - A manual hold that was refused or freed does not exist, unless a restore has revived it.
//   - No ID is issued twice, no request for a lost hold is accepted, and neither is a stale write.
//
// All of that applies across a history.StateLoss too, with three exceptions: an old hold can
// overlap with new ones for one TTL, a job's success can be forgotten, and old disks can revive a
// manual hold.
//
// It returns one finding per pair of protocols, along with the surrounding events.
func CrossProtocol(s *history.Trace, timeout time.Duration) (found []Finding) {
	extended := *s
	s = &extended
	s.Events = slices.Concat(s.Events, staleReleases(s))
	names := make(map[string][]history.Attempt)
	for _, t := range s.Attempts {
		names[t.Name] = append(names[t.Name], t)
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		j := lockChecker{trace: s, name: name, attempts: names[name], timeout: int64(timeout), seen: make(map[string]bool)}
		slices.SortFunc(j.attempts, byFrom)
		if !slices.Contains(s.Quiet, name) { // otherwise, two failed attempts do not show constant demand
			j.idle()
		}
		j.passedOver()
		j.exclusion()
		found = append(found, j.found...)
	}
	found = slices.Concat(found, tokenFindings(s), jobFindings(s), orphanFindings(s), repeatedIDs(s), matchedReplays(s),
		staleWrites(s))
	known := make(map[string]bool)
	for _, a := range s.Events {
		if a.Kind == history.Forbidden && !known[a.What] {
			known[a.What] = true
			found = append(found,
				Finding{What: fmt.Sprintf("%.3f s: %s, without a right on %q", seconds(a.From), a.What, a.Name)})
		}
		if a.Kind == history.OwnReleaseSeen && !known[a.By] {
			known[a.By] = true
			found = append(found,
				Finding{What: fmt.Sprintf("%.3f s: %s sees its own release of %q: %s", seconds(a.From), a.By, a.Name, a.What)})
		}
	}
	return found
}

// staleReleases returns the unconditional releases of clients whose locks had been force-released.
// Such a client unknowingly force-releases the next holder's lock.
func staleReleases(s *history.Trace) (all []history.Event) {
	unconditional := slices.DeleteFunc(slices.Clone(s.Attempts), func(t history.Attempt) bool {
		return !t.Unconditional || t.From == 0
	})
	slices.SortFunc(unconditional, func(a, b history.Attempt) int { return cmp.Compare(a.To, b.To) })
	for _, t := range unconditional {
		if excused(&history.Trace{Events: slices.Concat(s.Events, all)}, t) != t {
			all = append(all, history.Event{
				What: fmt.Sprintf("client %d releases a lock that it has lost", t.Client), Name: t.Name, From: t.To, To: t.Left,
				Kind: history.Forced,
			})
		}
	}
	return all
}

// excused truncates a hold where neither the client nor the service is at fault, because the
// client could not yet know that an operator had taken the lock.
func excused(s *history.Trace, t history.Attempt) history.Attempt {
	for i := range s.Events {
		a := &s.Events[i]
		if a.Kind != history.Forced && a.Kind != history.Restored || !t.Covers(a.Name) {
			continue
		}
		taken := a.Kind == history.Forced && t.Requested < a.To
		// A restored cluster cannot know of a non-expiring lock granted after the backup.
		unknown := a.Kind == history.Restored && t.NoExpiry && t.From > a.From && t.Requested < a.To
		if taken || unknown {
			t.To = min(t.To, a.From)
		}
	}
	if t.To < t.From {
		t.From, t.To = 0, 0
	}
	return t
}

func byFrom(a, b history.Attempt) int { return cmp.Compare(a.From, b.From) }

// A lockChecker checks one lock.
type lockChecker struct {
	trace    *history.Trace
	name     string
	attempts []history.Attempt // sorted by From, so failed attempts come first
	timeout  int64
	seen     map[string]bool
	found    []Finding
}

func (j *lockChecker) holders() []history.Attempt {
	first := slices.IndexFunc(j.attempts, func(t history.Attempt) bool { return t.From > 0 })
	if first < 0 {
		return nil
	}
	return j.attempts[first:]
}

func (j *lockChecker) exclusion() {
	var all []history.Attempt
	for _, t := range j.holders() {
		t = excused(j.trace, t)
		if t.From > 0 {
			all = append(all, protectedParts(j.trace, t)...)
		}
	}
	slices.SortStableFunc(all, byFrom)
	var holds overlap.Checker[history.Attempt]
	for i := range all {
		t := &all[i]
		overlapping, outranking := holds.Check(claimOf(t))
		holds.Add(claimOf(t))
		holder, earlier := overlapping.Record, outranking.Record
		switch {
		case holder != nil:
			j.add(holder, t, fmt.Sprintf("two clients hold %q for %.3f s", j.name, seconds(min(holder.To, t.To)-t.From)))
		case earlier != nil && (t.Token < earlier.Token || !isDowngrade(earlier, t) && !areParts(earlier, t)):
			j.add(earlier, t, fmt.Sprintf("the token of %q does not increase", j.name))
		}
	}
}

func claimOf(t *history.Attempt) overlap.Hold[history.Attempt] {
	return overlap.Hold[history.Attempt]{
		Record: t, From: t.From, To: t.To, Token: t.Token, Tokenless: t.Token == 0, Shared: t.Shared,
	}
}

// idle finds periods in which a requested lock stays free although the cluster is healthy.
func (j *lockChecker) idle() {
	for _, healthy := range j.trace.Events {
		if healthy.Kind != history.Healthy {
			continue
		}
		free := healthy.From
		check := func(until int64) {
			if until-free <= j.timeout || j.seen["idle"] {
				return
			}
			// There must be demand at both the start and the end.
			wanted := func(from, to int64) bool {
				return slices.ContainsFunc(j.attempts, func(t history.Attempt) bool {
					return t.Requested < to && t.Left > from && (t.From == 0 || t.From >= until)
				})
			}
			if wanted(free, free+j.timeout/2) && wanted(until-j.timeout/2, until) {
				j.seen["idle"] = true
				j.found = append(j.found,
					Finding{What: fmt.Sprintf("no client gets %q from %.3f s to %.3f s, although it is free and "+
						"the cluster is healthy%s",
						j.name, seconds(free), seconds(until), j.timeline(free, until, nil, nil))})
			}
		}
		for _, t := range j.holders() {
			if t.To < healthy.From || t.From > healthy.To {
				continue
			}
			check(t.From)
			free = max(free, t.To)
		}
		check(healthy.To)
	}
}

// passedOver finds clients that keep waiting while much later arrivals get the lock.
func (j *lockChecker) passedOver() {
	for _, healthy := range j.trace.Events {
		if healthy.Kind != history.Healthy {
			continue
		}
		for i := range j.attempts {
			waits := &j.attempts[i]
			since := max(waits.Requested, healthy.From) + j.timeout
			if since >= min(waits.Left, healthy.To) || j.wasAbsent(waits) { // that can cost it its position
				continue
			}
			for _, t := range j.holders() {
				later := t.Requested > since && !t.Converted // a conversion arrived with the hold that it converts
				if later && t.From < min(waits.Left, healthy.To) && (waits.From == 0 || waits.From > t.From) {
					j.add(waits, &t, fmt.Sprintf("%q goes to a client that came %.3f s after one that is still waiting",
						j.name, seconds(t.Requested-waits.Requested)))
					break
				}
			}
		}
	}
}

// add adds a finding about two attempts, unless there is already one of this kind for the same
// protocols.
func (j *lockChecker) add(a, b *history.Attempt, what string) {
	kind := fmt.Sprintf("%.3s %s %s", what, a.By, b.By)
	if j.seen[kind] || len(j.found) >= findingsMax {
		return
	}
	j.seen[kind] = true
	j.found = append(j.found, Finding{What: what + j.timeline(min(a.Requested, b.Requested), max(a.From, b.From), a, b)})
}

// contextMax limits how far back the context of a finding reaches.
const contextMax = int64(15 * time.Second)

// timeline returns a timeline of the two attempts and of the events on the cluster and the lock
// between from and to.
func (j *lockChecker) timeline(from, to int64, a, b *history.Attempt) (text string) {
	type line struct {
		at   int64
		text string
	}
	var lines []line
	for _, t := range []*history.Attempt{a, b} {
		if t == nil {
			continue
		}
		who := fmt.Sprintf("client %d (%s)", t.Client, t.By)
		if t.Name != j.name {
			who += fmt.Sprintf(", for %q,", t.Name)
		}
		lines = append(lines, line{t.Requested, who + " requests it"})
		token := fmt.Sprintf("token %d", t.Token)
		if t.From > 0 {
			lines = append(lines, line{t.From, who + " holds it, " + token}, line{t.To, who + " stops relying on it"})
		} else if t.Token != 0 {
			lines = append(lines, line{t.Left, who + " got it, but could not rely on it, " + token})
		}
	}
	for _, event := range j.trace.Events {
		if event.Kind != history.Healthy && (event.Name == "" || event.Name == j.name) &&
			event.To > max(from, to-contextMax) &&
			event.From <= to {
			lines = append(lines, line{event.From, fmt.Sprintf("%s, until %.3f s", event.What, seconds(event.To))})
		}
	}
	for _, l := range j.trace.Losses {
		if l.At > from && l.At <= to {
			lines = append(lines, line{l.At, "the cluster's state is lost"})
		}
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	for _, l := range lines {
		text += fmt.Sprintf("\n  %9.3f s  %s", seconds(l.at), l.text)
	}
	return text
}

// wasAbsent reports whether an attempt's process was paused or partitioned during it.
func (j *lockChecker) wasAbsent(t *history.Attempt) bool {
	return slices.ContainsFunc(j.trace.Events, func(e history.Event) bool {
		absent := e.Kind == history.Paused || e.Kind == history.Partitioned
		return absent && e.By == t.By && e.From < t.Left && t.Requested < e.To
	})
}
