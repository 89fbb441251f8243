package verdict

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// Turns checks clients of any protocol that have only the lock names in common:
//
//   - No two believe that they hold a lock at the same time, unless both hold it shared or it was
//     force-released.
//   - A lock's tokens increase.
//   - Unauthorized requests are rejected.
//   - While the cluster is healthy, a requested lock is granted within timeout, and no waiter is
//     passed over for longer than that.
//
// It returns one finding per pair of protocols, along with the surrounding events.
func Turns(s *history.Story, timeout time.Duration) (found []Finding) {
	s = &history.Story{Turns: s.Turns, Acts: slices.Concat(s.Acts, staleReleases(s))}
	names := make(map[string][]history.Turn)
	for _, t := range s.Turns {
		names[t.Name] = append(names[t.Name], t)
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		j := turnJudge{story: s, name: name, turns: names[name], timeout: int64(timeout), seen: make(map[string]bool)}
		slices.SortFunc(j.turns, func(a, b history.Turn) int { return cmp.Compare(a.From, b.From) })
		j.idle()
		j.passedOver()
		j.exclusion()
		found = append(found, j.found...)
	}
	known := make(map[string]bool)
	for _, a := range s.Acts {
		if a.Kind == history.Forbidden && !known[a.What] {
			known[a.What] = true
			found = append(found,
				Finding{What: fmt.Sprintf("%.3f s: %s, without a right on %q", seconds(a.From), a.What, a.Name)})
		}
	}
	return found
}

// staleReleases returns the unconditional releases of clients whose locks had been force-released.
// Such a client unknowingly force-releases the next holder's lock.
func staleReleases(s *history.Story) (all []history.Act) {
	blunt := slices.DeleteFunc(slices.Clone(s.Turns), func(t history.Turn) bool { return !t.Blunt || t.From == 0 })
	slices.SortFunc(blunt, func(a, b history.Turn) int { return cmp.Compare(a.To, b.To) })
	for _, t := range blunt {
		if excused(&history.Story{Acts: slices.Concat(s.Acts, all)}, t) != t {
			all = append(all, history.Act{
				What: fmt.Sprintf("client %d releases a lock that it has lost", t.Client), Name: t.Name, From: t.To, To: t.Left,
				Kind: history.Forced,
			})
		}
	}
	return all
}

// excused truncates a belief where neither the client nor the service is at fault, because the
// client could not yet know that an operator had taken the lock.
func excused(s *history.Story, t history.Turn) history.Turn {
	for _, a := range s.Acts {
		if a.Name != "" && a.Name != t.Name {
			continue
		}
		taken := a.Kind == history.Forced && t.Asked < a.To
		// A restored cluster cannot know of a non-expiring lock granted after the backup.
		unknown := a.Kind == history.Restored && t.Endless && t.From > a.From && t.Asked < a.To
		if taken || unknown {
			t.To = min(t.To, a.From)
		}
	}
	if t.To < t.From {
		t.From, t.To = 0, 0
	}
	return t
}

// A turnJudge checks one lock.
type turnJudge struct {
	story   *history.Story
	name    string
	turns   []history.Turn // sorted by From, so failed attempts come first
	timeout int64
	seen    map[string]bool
	found   []Finding
}

func (j *turnJudge) holders() []history.Turn {
	first := slices.IndexFunc(j.turns, func(t history.Turn) bool { return t.From > 0 })
	if first < 0 {
		return nil
	}
	return j.turns[first:]
}

func (j *turnJudge) exclusion() {
	var all []history.Turn
	for _, t := range j.holders() {
		if t = excused(j.story, t); t.From > 0 {
			all = append(all, t)
		}
	}
	for i, last, token := 0, 0, -1; i < len(all); i++ {
		t := &all[i]
		if i > 0 && all[last].To > t.From && !(all[last].Shared && t.Shared) {
			j.add(&all[last], t, fmt.Sprintf("two clients hold %q for %.3f s", j.name, seconds(min(all[last].To, t.To)-t.From)))
		} else if token >= 0 && !t.Shared && t.Token != 0 && t.Token <= all[token].Token {
			j.add(&all[token], t, fmt.Sprintf("the token of %q does not increase", j.name))
		}
		if t.Token != 0 && !t.Shared {
			token = i
		}
		if t.To > all[last].To {
			last = i
		}
	}
}

// idle finds periods in which a requested lock stays free although the cluster is healthy.
func (j *turnJudge) idle() {
	for _, calm := range j.story.Acts {
		if calm.Kind != history.Calm {
			continue
		}
		free := calm.From
		check := func(until int64) {
			if until-free <= j.timeout || j.seen["idle"] {
				return
			}
			// There must be demand at both the start and the end.
			wanted := func(from, to int64) bool {
				return slices.ContainsFunc(j.turns, func(t history.Turn) bool {
					return t.Asked < to && t.Left > from && (t.From == 0 || t.From >= until)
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
			if t.To < calm.From || t.From > calm.To {
				continue
			}
			check(t.From)
			free = max(free, t.To)
		}
		check(calm.To)
	}
}

// passedOver finds clients that keep waiting while much later arrivals get the lock.
func (j *turnJudge) passedOver() {
	for _, calm := range j.story.Acts {
		if calm.Kind != history.Calm {
			continue
		}
		for i := range j.turns {
			waits := &j.turns[i]
			since := max(waits.Asked, calm.From) + j.timeout
			for _, t := range j.holders() {
				if t.Asked > since && t.From < min(waits.Left, calm.To) && (waits.From == 0 || waits.From > t.From) {
					j.add(waits, &t, fmt.Sprintf("%q goes to a client that came %.3f s after one that is still waiting",
						j.name, seconds(t.Asked-waits.Asked)))
					break
				}
			}
		}
	}
}

// add adds a finding about two turns, unless there is already one of this kind for the same
// protocols.
func (j *turnJudge) add(a, b *history.Turn, what string) {
	kind := fmt.Sprintf("%.3s %s %s", what, a.By, b.By)
	if j.seen[kind] || len(j.found) >= findingsMax {
		return
	}
	j.seen[kind] = true
	j.found = append(j.found, Finding{What: what + j.timeline(min(a.Asked, b.Asked), max(a.From, b.From), a, b)})
}

// contextMax limits how far back the context of a finding reaches.
const contextMax = int64(15 * time.Second)

// timeline returns a timeline of the two turns and of the acts on the cluster and the lock between
// from and to.
func (j *turnJudge) timeline(from, to int64, a, b *history.Turn) (text string) {
	type line struct {
		at   int64
		text string
	}
	var lines []line
	for _, t := range []*history.Turn{a, b} {
		if t == nil {
			continue
		}
		who := fmt.Sprintf("client %d (%s)", t.Client, t.By)
		lines = append(lines, line{t.Asked, who + " requests it"})
		if t.From > 0 {
			lines = append(lines, line{t.From, fmt.Sprintf("%s holds it, token %d", who, t.Token)},
				line{t.To, who + " stops relying on it"})
		}
	}
	for _, act := range j.story.Acts {
		if act.Kind != history.Calm && (act.Name == "" || act.Name == j.name) && act.To > max(from, to-contextMax) &&
			act.From <= to {
			lines = append(lines, line{act.From, fmt.Sprintf("%s, until %.3f s", act.What, seconds(act.To))})
		}
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	for _, l := range lines {
		text += fmt.Sprintf("\n  %9.3f s  %s", seconds(l.at), l.text)
	}
	return text
}
