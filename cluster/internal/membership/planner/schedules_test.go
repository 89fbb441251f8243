package planner

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
)

var deeper = flag.Int("deeper", 0, "by how many steps the schedules of TestSchedules are longer")

// elect makes a candidate request votes in its next term, and some disks respond.
func (r *rules) elect(w *world, candidate int, asked set) (problem string) {
	c := &w.disks[candidate]
	if c.length == 0 || !c.last().voters.has(candidate) {
		return ""
	}
	c.term, c.vote, c.leads = c.term+1, uint8(candidate)+1, false
	granted := one(candidate)
	for d := range disksMax {
		v := &w.disks[d]
		if d == candidate || !asked.has(d) || v.term > c.term || !r.hears(v, candidate) {
			continue
		}
		if v.term < c.term {
			v.term, v.vote, v.leads = c.term, 0, false
		}
		if v.vote == 0 && c.complete(v) {
			v.vote = uint8(candidate) + 1
			granted |= one(d)
		}
	}
	if !r.responders(c, granted).majority(c.last().voters) {
		return ""
	}
	c.leads, c.committed = true, 0
	if c.length < w.length || !slices.Equal(c.log[:w.length], w.committed[:w.length]) {
		return fmt.Sprintf("disk %d leads term %d without all committed entries", candidate, c.term)
	}
	return ""
}

// replicate makes a leader append an entry, unless its configuration is zero, and send its log to
// some disks.
func (r *rules) replicate(w *world, leader int, next entry, to set) (problem string) {
	l := &w.disks[leader]
	if next.voters != 0 {
		next.term, next.leader = l.term, uint8(leader)
		l.log[l.length] = next
		l.length++
	}
	stored := one(leader)
	last := l.last()
	for d := range disksMax {
		if to.has(d) && (last.voters.has(d) || !r.withholds) {
			r.store(l, &w.disks[d], d, l.length, &stored)
		}
	}
	if last.term == l.term && r.responders(l, stored).majority(last.voters) {
		for i := range min(w.length, l.length) {
			if w.committed[i] != l.log[i] {
				return fmt.Sprintf("disk %d commits another entry %d in term %d", leader, i, l.term)
			}
		}
		l.committed = l.length
		if l.length > w.length {
			w.committed, w.length = l.log, l.length
		}
	}
	for d := range disksMax {
		if to.has(d) && !last.voters.has(d) && r.withholds {
			length := max(l.committed, 1)
			for length < l.length && (l.log[length].voters.has(d) || !l.log[length-1].voters.has(d)) {
				length++
			}
			r.store(l, &w.disks[d], d, length, &stored)
		}
	}
	return ""
}

// store copies a prefix of a leader's log to a disk.
func (r *rules) store(l, f *disk, at int, length uint8, stored *set) {
	if f == l || f.term > l.term || r.responders(l, one(at)) == 0 {
		return
	}
	if f.term < l.term {
		f.term, f.vote = l.term, 0
	}
	f.leads = false
	if f.length < length || f.log[length-1] != l.log[length-1] {
		f.length, f.log = length, [entriesMax]entry{}
		copy(f.log[:length], l.log[:length])
	}
	*stored |= one(at)
}

// entries returns the entries that a leader can append: a command, or a single-member change. A
// change requires that the current configuration and an entry of the leader's term are committed.
func (r *rules) entries(w *world, leader int) []entry {
	l := &w.disks[leader]
	now := l.last()
	all := []entry{{}}
	if l.length == entriesMax {
		return all
	}
	all = append(all, now)
	if l.committed != l.length {
		return all
	}
	for d := range disksMax {
		voters, rest := now.voters&^one(d), now.rest&^one(d)
		twin := one((d + r.nodes) % (2 * r.nodes)) // one member for each node
		switch {
		case d >= 2*r.nodes:
		case now.rest.has(d):
			all = append(all, entry{voters: voters, rest: rest}, entry{voters: voters | one(d), rest: rest})
		case now.voters.has(d) && voters != 0 && d != leader:
			all = append(all, entry{voters: voters, rest: rest}, entry{voters: voters, rest: rest | one(d)})
		case w.runs.has(d) && (now.voters|now.rest)&(one(d)|twin) == 0:
			all = append(all, entry{voters: now.voters, rest: rest | one(d)})
		}
	}
	return all
}

// silent reports whether no leader can be elected, even though the running disks are a quorum in
// every configuration that might be in effect.
func (r *rules) silent(w *world) (problem string) {
	for runs := w.runs; runs != 0; runs = (runs - 1) & w.runs {
		if r.sound(w, runs) && !r.electable(w, runs) {
			return fmt.Sprintf("disks %b are a majority, and elect no leader", runs)
		}
	}
	return ""
}

func (r *rules) sound(w *world, runs set) bool {
	for d := range disksMax {
		for i := w.length - 1; i < w.disks[d].length; i++ {
			if !runs.majority(w.disks[d].log[i].voters) {
				return false
			}
		}
	}
	return runs.majority(w.committed[w.length-1].voters)
}

func (r *rules) electable(w *world, runs set) bool {
	for c := range disksMax {
		if !runs.has(c) {
			continue
		}
		try := *w
		for d := range disksMax { // it keeps campaigning, so its term becomes the highest
			try.disks[c].term = max(try.disks[c].term, w.disks[d].term)
		}
		r.elect(&try, c, runs)
		if try.disks[c].leads {
			return true
		}
	}
	return false
}

// A step is one event of a schedule.
type step struct {
	does   string
	disk   int
	to     set
	append entry
}

func (s step) String() string {
	text := fmt.Sprintf("disk %d %s", s.disk, s.does)
	if s.append.voters != 0 {
		text += fmt.Sprintf(" an entry with voters %b and others %b", s.append.voters, s.append.rest)
	}
	return fmt.Sprintf("%s (heard by %b)", text, s.to)
}

// take applies a step.
func (r *rules) take(w *world, s step) (problem string) {
	switch s.does {
	case "asks for votes":
		return r.elect(w, s.disk, s.to)
	case "replicates":
		return r.replicate(w, s.disk, s.append, s.to)
	}
	other := (s.disk + r.nodes) % (2 * r.nodes)
	w.disks[other].leads = false
	w.runs = w.runs&^one(other) | one(s.disk)
	return ""
}

// steps returns the possible next steps.
func (r *rules) steps(w *world) (all []step) {
	for d := range 2 * r.nodes {
		if !w.runs.has(d) {
			all = append(all, step{does: "replaces the node's other disk", disk: d})
			continue
		}
		others := w.runs &^ one(d)
		for to := others; ; to = (to - 1) & others { // all subsets
			all = append(all, step{does: "asks for votes", disk: d, to: to})
			if w.disks[d].leads {
				for _, e := range r.entries(w, d) {
					all = append(all, step{does: "replicates", disk: d, to: to, append: e})
				}
			}
			if to == 0 {
				break
			}
		}
	}
	return all
}

// search explores all schedules up to a given length, and returns a shortest one with a problem, if
// any.
func (r *rules) search(from *world, depth int) (schedule []string, states int) {
	type reached struct {
		from int
		by   step
	}
	all, seen := []reached{{}}, map[[2]uint64]bool{from.key(): true}
	type place struct {
		world
		at int
	}
	layer := []place{{*from, 0}}
	for ; depth > 0; depth-- {
		var next []place
		for i := range layer {
			for _, s := range r.steps(&layer[i].world) {
				w := layer[i].world
				problem := r.take(&w, s)
				if key := w.key(); problem == "" {
					if seen[key] {
						continue
					}
					seen[key] = true
					problem = r.silent(&w)
				}
				all = append(all, reached{layer[i].at, s})
				if problem != "" {
					for at := len(all) - 1; at > 0; at = all[at].from {
						schedule = append(schedule, all[at].by.String())
					}
					slices.Reverse(schedule)
					return append(schedule, problem), len(seen)
				}
				if depth > 1 {
					next = append(next, place{w, len(all) - 1})
				}
			}
		}
		layer = next
	}
	return nil, len(seen)
}

// Members are replaced, removed, added, promoted and demoted, and removed disks return, at any
// moment. In every order, two leaders never both commit in one term, no committed entry is lost,
// and a running quorum can elect a leader.
func TestSchedules(t *testing.T) {
	for _, c := range []struct{ nodes, depth int }{{3, 4}, {4, 3}, {5, 2}} {
		for name, from := range map[string]*world{
			"a new cluster": newWorld(c.nodes), "after a replacement": replacedWorld(c.nodes),
		} {
			schedule, states := thisProgram(c.nodes).search(from, c.depth+*deeper)
			t.Logf("%d nodes, %s, %d steps: %d states", c.nodes, name, c.depth+*deeper, states)
			for _, line := range schedule {
				t.Error(line)
			}
		}
	}
}

// The check finds the bugs in other rules: lockd's earlier ones, and hashicorp/raft's.
func TestSchedulesFindWrongRules(t *testing.T) {
	names := func(r *rules, _ *disk, of, from int) bool { return r.ref(of).ID == r.ref(from).ID }
	for _, c := range []struct {
		rule string
		from *world
		set  func(*rules)
		want string
	}{
		{"a node is known by its name", newWorld(3), func(r *rules) { r.counts = names }, "without all committed entries"},
		{"a node is known by the disk that it had at an earlier entry", replacedWorld(3), func(r *rules) {
			r.counts = func(r *rules, asks *disk, of, from int) bool {
				return names(r, asks, of, from) &&
					slices.ContainsFunc(asks.log[:asks.length], func(e entry) bool { return (e.voters | e.rest).has(from) })
			}
		}, "without all committed entries"},
		{"only known voters are heard", replacedWorld(3), func(r *rules) {
			r.hears = func(voter *disk, candidate int) bool { return voter.length == 0 || voter.last().voters.has(candidate) }
		}, "elect no leader"},
	} {
		r := thisProgram(3)
		c.set(r)
		if schedule, _ := r.search(c.from, 4); len(schedule) == 0 || !strings.Contains(schedule[len(schedule)-1], c.want) {
			t.Errorf("%s: %q, want %q", c.rule, schedule, c.want)
		} else {
			t.Logf("%s:\n\t%s", c.rule, strings.Join(schedule, "\n\t"))
		}
	}
}
