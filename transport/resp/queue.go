package resp

import (
	"slices"
	"sync"
)

// A node runs commands and scripts on the same key in arrival order. Otherwise they would all run
// concurrently, one would commit, and the rest would retry in no particular order.
//
// An entry at the front of all its key queues leads a round: it runs its own command and those
// directly behind it, each on the result of the previous one. One state machine command carries all
// their writes (round.go). An entry enters all its queues atomically, so the oldest entry never
// waits and deadlock is impossible.

// A queue holds a node's entries for all keys.
type queue struct {
	mu   sync.Mutex        // guards last, and ahead and next in every entry
	last map[string]*entry // the latest entry for each key in use
}

// An entry is one command on its way to a commit. The key queues hold the first one of each group.
type entry struct {
	*call
	do     step
	latest bool     // it reads the latest keys
	keys   []string // the queues that it is in

	suspected      bool // of causing a rejection, so it gets a round of its own
	bypassesQueues bool // because it would hold up other entries

	first *entry   // of its group; only that one is in the key queues
	group []*entry // if it is the first

	ahead  []*entry // entries that it waits for, or whose round it has joined
	next   []*entry // entries that wait for it
	leader *entry   // its round's leader, or nil

	// wake receives the round that it now leads, starting with itself, or nil if another entry has
	// run the command. It is nil if the entry did not have to wait.
	wake chan []*entry

	// Set by the round's leader:
	attempt  *attempt
	tries    int  // number of conflicts so far
	losses   int  // those in which a key had changed
	reserved bool // its keys might be reserved for this node
	finished bool // it has an outcome
	outcome

	// Preallocated for the common case of a round with one member.
	self  [1]*entry
	round round
}

// An outcome is an entry's result in its round.
type outcome struct {
	result any
	ok     bool
	again  bool // it must reenter the queues and rerun
}

// delayed returns the names for which mayDelay is true.
func (x *call) delayed(names []string) []string {
	isBarred := func(name string) bool { return !x.mayDelay(name) }
	if !slices.ContainsFunc(names, isBarred) { // nearly always, and then without a copy
		return names
	}
	return slices.DeleteFunc(slices.Clone(names), isBarred)
}

// mayDelay reports whether the call may block other clients' access to a key while it runs. That
// requires write access to the key.
func (x *call) mayDelay(name string) bool {
	return x.who.MayDo(actionLock, name) || x.who.MayDo(actionRemove, name)
}

func newEntry(x *call, latest bool, do step) *entry {
	e := &entry{call: x, do: do, latest: latest}
	e.self[0] = e
	e.first, e.group = e, e.self[:]
	return e
}

// add enqueues e behind all earlier entries that share a key with it.
func (q *queue) add(e *entry, keys []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e.keys, e.wake = keys, nil
	for _, name := range e.keys {
		if last := q.last[name]; last != nil && last != e && !slices.Contains(last.next, e) {
			last.next = append(last.next, e)
			e.ahead = append(e.ahead, last)
		}
		q.last[name] = e
	}
	if len(e.ahead) > 0 {
		e.wake = make(chan []*entry, 1)
	}
}

// await blocks until it is e's turn and returns the members of the round that e must lead, or nil
// if another entry has run e.
func (e *entry) await() []*entry {
	if e.wake == nil {
		return e.self[:]
	}
	return <-e.wake
}

// isAwaited reports whether other entries wait for e.
func (q *queue) isAwaited(e *entry) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(e.next) > 0
}

// join extends a round with the entries that wait only for its members.
func (q *queue) join(members []*entry) []*entry {
	if members[0].suspected || len(members[0].keys) == 0 {
		return members
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	leader := members[0]
	for _, m := range members {
		m.leader = leader
	}
	for i := 0; i < len(members) && len(members) < roundMax; i++ {
		for _, e := range members[i].next {
			if e.leader != leader && !slices.ContainsFunc(e.ahead, func(other *entry) bool { return other.leader != leader }) {
				e.leader = leader
				members = append(members, e)
			}
		}
	}
	return members
}

// handOff makes the first of the unfinished members their leader. The former leader can start
// another round before the new one resumes, and that round must not include entries that wait for
// these members.
func (q *queue) handOff(members []*entry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, m := range members {
		m.leader = members[0]
	}
	members[0].wake <- members
}

// leave removes a finished entry and wakes the entries that were waiting only for it.
func (q *queue) leave(e *entry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, name := range e.keys {
		if q.last[name] == e {
			delete(q.last, name)
		}
	}
	for _, next := range e.next {
		next.ahead = slices.DeleteFunc(next.ahead, func(other *entry) bool { return other == e })
		if len(next.ahead) == 0 && next.leader == nil {
			next.wake <- []*entry{next}
		}
	}
	e.next, e.leader = nil, nil
}
