package sim

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A simulation is the whole simulated world of one seed, and its scheduler. Its time is real time.
// Processes and leaders only see their own clocks, which run slower or faster.
type simulation struct {
	rng         *rand.Rand
	now         time.Duration
	tasks       taskQueue
	scheduled   int // number of tasks so far
	log         []logEntry
	nodes       []*node
	leader      *leader // nil if there is none
	term        api.Term
	processes   []*process
	httpClients []*httpClient
	programs    []*program
	checker     *historyChecker
	fences      map[string]fence
	calm        bool     // nodes and the network seldom fail, so machine time keeps up with real time
	idle        bool     // no command reaches a node, so that only Readings carry the time
	quiescing   bool     // there are no more faults, and processes only release
	trace       []string // what happened, if tracing is on
	tracing     bool
}

// A logEntry is an entry of the replicated log, with the results of the first replica.
type logEntry struct {
	index    api.Index
	term     api.Term
	bytes    []byte
	stamped  time.Duration // in real time; 0 for a takeover
	chain    fsm.Check     // zero until a replica has applied it
	snapshot []byte        // the first one taken after this entry
}

// A violation is the panic value that ends a failed simulation.
type violation struct{ text string }

func (sim *simulation) fail(format string, args ...any) {
	panic(violation{fmt.Sprintf(format, args...)})
}

func (sim *simulation) logf(format string, args ...any) {
	if sim.tracing {
		sim.trace = append(sim.trace, fmt.Sprintf("%8.3fs ", sim.now.Seconds())+fmt.Sprintf(format, args...))
	}
}

// A task runs at a simulated time. Tasks of the same time run in the order in which they were
// added.
type task struct {
	at    time.Duration
	order int
	run   func()
}

// A taskQueue is a heap of tasks, the earliest first.
type taskQueue []task

func (q taskQueue) Len() int { return len(q) }
func (q taskQueue) Less(i, k int) bool {
	return q[i].at < q[k].at || q[i].at == q[k].at && q[i].order < q[k].order
}
func (q taskQueue) Swap(i, k int) { q[i], q[k] = q[k], q[i] }
func (q *taskQueue) Push(x any)   { *q = append(*q, x.(task)) }
func (q *taskQueue) Pop() any {
	old := *q
	last := old[len(old)-1]
	*q = old[:len(old)-1]
	return last
}

// after schedules a task.
func (sim *simulation) after(d time.Duration, run func()) {
	sim.scheduled++
	heap.Push(&sim.tasks, task{sim.now + d, sim.scheduled, run})
}

// run runs all tasks that are due until then.
func (sim *simulation) run(until time.Duration) {
	for len(sim.tasks) > 0 && sim.tasks[0].at <= until {
		t := heap.Pop(&sim.tasks).(task)
		sim.now = t.at
		t.run()
	}
	sim.now = until
}

// chance is true once in n times.
func (sim *simulation) chance(n int) bool { return sim.rng.IntN(n) == 0 }

// fault is true once in n times, less often in a calm simulation, and never once it quiesces.
func (sim *simulation) fault(n int) bool {
	if sim.calm {
		n *= 10
	}
	return !sim.quiescing && sim.chance(n)
}

// between returns a random duration.
func (sim *simulation) between(least, most time.Duration) time.Duration {
	return least + time.Duration(sim.rng.Int64N(int64(most-least)))
}

// pick returns one of the values at random.
func pick[T any](sim *simulation, all ...T) T { return all[sim.rng.IntN(len(all))] }

// send delivers a message never, once or twice, each time after a random delay, so messages are
// reordered.
func (sim *simulation) send(deliver func()) {
	if sim.quiescing {
		sim.after(sim.between(time.Millisecond, 5*time.Millisecond), deliver)
		return
	}
	copies := 1
	if sim.fault(3) {
		copies = pick(sim, 0, 0, 2)
	}
	for range copies {
		delay := sim.between(time.Millisecond, 30*time.Millisecond)
		if sim.fault(8) {
			delay = sim.between(time.Millisecond, 2*time.Second)
		}
		sim.after(delay, deliver)
	}
}
