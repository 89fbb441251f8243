package backendtest

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/story"
)

// The state machine's storybooks (package story) are replayed through the backend. It must produce
// the same responses and events as fsm.State, which fsm's tests check against the books. Session
// IDs, grant IDs and tokens can differ, but must be in the same order.
//
// A backend has its own clock, so nothing expires during a replay: every duration is an hour
// longer. What expires in a book is ended by a command instead (see replay.expire).
//
// Only the "entry" directive is replayed. The others inspect the state machine: there, and at the
// end of a book, all its locks are compared. Commands that clients cannot send are skipped, and
// listed in testdata/replayed.txt.

// entryMax limits the size of a replayed entry. Its commands are sent one at a time, and thousands
// would take too long.
const entryMax = 100

// whyEnds returns why a replay stops before an entry, or "" if it continues.
func whyEnds(e *fsm.Entry) string {
	switch {
	case slices.ContainsFunc(e.Commands, func(c api.Command) bool { return c.Behalf != api.BehalfSelf }):
		return "a command on behalf of another, which only nodes send"
	case slices.ContainsFunc(e.Commands, func(c api.Command) bool { return c.Op == api.OpForce || c.Op == api.OpRecover }):
		return "a command of an operator, which only nodes send"
	case slices.ContainsFunc(e.Commands, func(c api.Command) bool { return c.Op == api.OpWrite }):
		return "a write of a client of Redis, which only nodes send"
	case slices.ContainsFunc(e.Commands, func(c api.Command) bool { return c.Op == api.OpKeyspace }):
		return "a request of a client of etcd, which only nodes send"
	case slices.ContainsFunc(e.Commands, func(c api.Command) bool { return c.MinHold != 0 }),
		slices.ContainsFunc(e.Commands, func(c api.Command) bool { return c.Op == api.OpDetach && c.MaxHold <= api.Second }):
		return "a hold that nothing but its time ends"
	case len(e.Commands) > entryMax:
		return "an entry with more than a hundred commands"
	}
	return ""
}

// withoutClients lists the books that have no client commands.
var withoutClients = []string{"awaits_backup", "etcd_absent", "etcd_lease", "etcd_mutex", "etcd_refusals",
	"etcd_rights", "etcd_single", "force", "recover", "sweep_limit"}

// advancedBooks lists the storybooks whose features a backend supports all together or not at all.
var advancedBooks = []string{"any_of", "convert", "deadlock", "max_waiters", "resize"}

func storyClauses() []clause {
	books := story.Books()
	for _, name := range withoutClients {
		delete(books, name)
	}
	var all []clause
	for _, name := range slices.Sorted(maps.Keys(books)) {
		needs := fair | fencing | shared | semaphores | atomically
		if slices.Contains(advancedBooks, name) {
			needs |= detects | converts | chooses
		}
		if name == "detach" || name == "ticket" {
			needs |= detaches
		}
		if name == "store" {
			needs |= stores
		}
		all = append(all, clause{name, needs, replayBook(books[name])})
	}
	return all
}

func replayBook(text string) func(t *testing.T, b backend.Backend) {
	return func(t *testing.T, b backend.Backend) {
		r := newReplay(t, b)
		index := api.Index(0)
		term := api.Term(1)
		ended := false
		diverged := false // the book's state is ahead of the backend's
		var sent []api.Command
		datadriven.RunTestFromString(t, text, func(t *testing.T, d *datadriven.TestData) string {
			switch {
			case ended, diverged:
			case d.Cmd == "entry":
				e, in, _ := story.Entry(t, d, r.machine.Now(), term)
				ended = whyEnds(&e) != ""
				if ended {
					return d.Expected
				}
				sent = append(sent, e.Commands...)
				for term, r.at = in, d.Pos; ; {
					index++
					outcomes := r.machine.Apply(index, term, &e)
					diverged = slices.ContainsFunc(sent, r.stepsAside)
					if diverged {
						return d.Expected
					}
					r.entry(&e, outcomes)
					ran := r.machine.Ran()
					e.Commands = e.Commands[ran:]
					if len(e.Commands) == 0 { // the rest would take too long
						break
					}
				}
			default:
				r.compareLocks()
			}
			return d.Expected
		})
		if !diverged {
			r.compareLocks()
		}
	}
}

// stepsAside reports whether c has left one of its queues here, but not in the book. On etcd, a set
// does that while it lacks an earlier name.
func (r *replay) stepsAside(c api.Command) bool {
	if r.b.Capabilities().Backend != "etcd" || len(c.Specs) < 2 || !r.machine.IsWaiting(&c) {
		return false
	}
	byName := slices.SortedFunc(slices.Values(c.Specs), func(a, b api.LockSpec) int { return cmp.Compare(a.Name, b.Name) })
	return slices.ContainsFunc(byName[:len(byName)-1], func(s api.LockSpec) bool { return r.machine.Lacks(&c, s.Name) })
}
