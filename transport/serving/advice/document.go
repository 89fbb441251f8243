package advice

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// Advice is the response to GET /v1/advice, and the output of lockd advise --json. The lists are
// never null.
type Advice struct {
	Deadlocks []Deadlock `json:"deadlocks"` // newest first
	Orders    []Cycle    `json:"orders"`
	Waits     []Wait     `json:"waits"`    // longest first
	Renewals  []Renewal  `json:"renewals"` // empty unless the caller can read all locks
	Recalls   []Recall   `json:"recalls"`  // likewise
}

// An Explanation describes an item of advice in words.
type Explanation struct {
	Text    string `json:"text"` // the problem and the remedy
	Problem string `json:"-"`
	Remedy  string `json:"-"`
}

func explain(problem, remedy string) Explanation {
	return Explanation{problem + ": " + remedy + ".", problem, remedy}
}

// A Cycle is a potential deadlock: a cycle of lock orders. Each order starts with the lock that
// ends the previous one.
type Cycle struct {
	Locks  []string `json:"locks"`
	Orders []Order  `json:"orders"`
	Explanation
}

// An Order records that a client held First when it requested Second.
type Order struct {
	First   string        `json:"first"`
	Second  string        `json:"second"`
	Session api.SessionID `json:"session,string"` // the most recent client's session, if any
	Label   string        `json:"label"`
	Owner   string        `json:"owner"`
	AgoMS   int64         `json:"ago_ms"`
	Times   uint64        `json:"times"`
}

// A Wait is a lock's longest wait, if that has lasted at least a minute.
type Wait struct {
	Name      string `json:"name"`
	Waiter    string `json:"waiter"`
	WaitingMS int64  `json:"waiting_ms"`
	Reason    string `json:"reason"` // see api.Reason; "" if the lock is available to the waiter
	Holder    string `json:"holder"` // of the lock or of a prefix above it, or ""
	HeldMS    int64  `json:"held_ms"`
	Granted   uint64 `json:"granted"` // grants to other clients since the wait began
	Explanation
}

// A Renewal is a session that was renewed late more than once.
type Renewal struct {
	Session api.SessionID `json:"session,string"`
	Label   string        `json:"label"`
	TTLMS   int64         `json:"ttl_ms"`
	LeftMS  int64         `json:"left_ms"` // the least TTL that was left
	Times   int           `json:"times"`
	Explanation
}

// A Recall is a session that has let recalls of its cached locks time out within the last hour,
// although its client is alive.
type Recall struct {
	Session  api.SessionID `json:"session,string"`
	Label    string        `json:"label"`
	Timeouts int           `json:"timeouts"`
	Explanation
}

// All returns all current advice, regardless of access rights.
func (a *Advisor) All() Advice { return a.advice(func(string) bool { return true }, true) }

// Advice returns the advice about locks that the caller can read.
func (a *Advisor) Advice(who *access.Caller) Advice {
	return a.advice(func(name string) bool { return who.May(access.Read, name) }, who.May(access.Read, ""))
}

func (a *Advisor) advice(may func(name string) bool, everything bool) Advice {
	var now api.Instant
	_ = a.node.Look(func(v fsm.BriefView) { now = v.Now() }) // on failure, every order counts as recent
	a.mu.Lock()
	defer a.mu.Unlock()
	all := Advice{Orders: []Cycle{}, Waits: []Wait{}, Renewals: []Renewal{}, Recalls: []Recall{}}
	all.Deadlocks = a.deadlocks(may, now)
	for _, table := range []map[string][]*order{a.orders.cycles.young, a.orders.cycles.old} {
		for _, cycle := range table {
			if isCurrent(cycle, now) && !slices.ContainsFunc(cycle, func(one *order) bool { return !may(one.first.name) }) {
				all.Orders = append(all.Orders, cycleDocument(cycle, now))
			}
		}
	}
	slices.SortFunc(all.Orders, func(a, b Cycle) int { return slices.Compare(a.Locks, b.Locks) })
	for i := range a.queues.long {
		if w := &a.queues.long[i]; may(w.name) {
			all.Waits = append(all.Waits, w.document())
		}
	}
	for _, id := range a.renewals.repeated() {
		if everything {
			all.Renewals = append(all.Renewals, a.renewals.late[id].document(id))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(a.recalls)) {
		if t := a.recalls[id]; everything && t.renewed {
			all.Recalls = append(all.Recalls, t.document(id))
		}
	}
	return all
}

const orderRemedy = "acquire these locks in the same order everywhere, or in one request"

func cycleDocument(cycle []*order, now api.Instant) Cycle {
	var d Cycle
	var says []string
	for _, one := range cycle {
		o := Order{
			First: one.first.name, Second: one.second.name, Session: one.who.Session, Label: one.who.Label,
			Owner: admin.ShownOwner(one.who.Owner),
			AgoMS: millis(now.Sub(one.last)), Times: one.times,
		}
		d.Locks, d.Orders = append(d.Locks, o.First), append(d.Orders, o)
		says = append(says, fmt.Sprintf("%s held %q when it requested %q",
			api.Party{Session: o.Session, Label: o.Label, Owner: o.Owner}, o.First, o.Second))
	}
	d.Explanation = explain(
		strings.Join(says, "; ")+". If that happens concurrently, it is a deadlock on "+strings.Join(d.Locks, ", "),
		orderRemedy)
	return d
}

func (w *longWait) document() Wait {
	d := Wait{Name: w.name, WaitingMS: millis(w.waits), Granted: w.granted}
	d.Waiter = display.Holder(display.OfWaiter(&w.Waiter))
	a := w.Availability
	d.Reason = a.Reason.String()
	if a.Holder != nil && a.Reason != api.ReasonUsedBelow { // the reader might have no right to that name
		d.Holder = display.Holder(a.Holder)
		d.HeldMS = millis(a.Holder.Held)
	}
	waited := fmt.Sprintf("%s has waited for %q for %s", d.Waiter, w.name, duration(w.waits))
	switch {
	case a.Reason == api.ReasonPrefixHeld:
		d.Explanation = explain(waited+"; it is "+backend.ExplainTaken(a), "ask that holder when the prefix will be released")
	case a.Reason == api.ReasonPrefixAwaited:
		d.Explanation = explain(waited+"; it is "+backend.ExplainTaken(a),
			"run lockd show on that prefix to see what it waits for, or give its wait a timeout")
	case a.Reason == api.ReasonUsedBelow:
		d.Explanation = explain(waited+"; a name below that prefix is still in use",
			"run lockd show on the prefix to see which: new requests below it wait meanwhile")
	case w.Waiter.Disconnected:
		d.Explanation = explain(waited+", and has disconnected", "check that client: its wait ends with its session")
	case w.granted > 1:
		d.Explanation = explain(fmt.Sprintf("%s, behind %d other clients", waited, w.granted),
			"hold the lock for less time, or spread the work over several locks")
	case a.Reason == api.ReasonHeld:
		remedy := "check that the holder is making progress"
		if w.Patient {
			remedy += ", unless the waiter is its standby"
		}
		d.Explanation = explain(fmt.Sprintf("%s, and %s has held it for %s", waited, d.Holder, duration(a.Holder.Held)),
			remedy)
	case w.Guarded:
		d.Explanation = explain(waited+"; the lock is guarded, and its key in Redis has not been acquired",
			"check who holds that key, and that the mirror can reach Redis")
	default:
		d.Explanation = explain(waited+"; the lock is free, but the request needs other locks too",
			"check who holds those: the request blocks later waiters meanwhile")
	}
	return d
}

func (l *lateness) document(id api.SessionID) Renewal {
	d := Renewal{Session: id, Label: l.label, TTLMS: millis(l.ttl), LeftMS: millis(l.least), Times: l.times}
	d.Explanation = explain(
		fmt.Sprintf("%s was renewed late %d times, once with only %s of %s left, and risks losing its locks",
			api.Party{Session: id, Label: l.label}, l.times, duration(l.least), duration(l.ttl)),
		"look for process or network pauses, or use a longer TTL")
	return d
}

func (t *timeouts) document(id api.SessionID) Recall {
	d := Recall{Session: id, Label: t.label, Timeouts: t.times}
	d.Explanation = explain(
		fmt.Sprintf("%s did not respond to the recall of a cached lock, which delayed another client for %s (%d so far)",
			api.Party{Session: id, Label: t.label}, duration(api.RecallTimeout), t.times),
		"look for process or network pauses, or do not cache locks in that client")
	return d
}

func millis(d api.Duration) int64 { return int64(max(d, 0) / api.Millisecond) }

// duration formats d in whole seconds, or in tenths if it is short.
func duration(d api.Duration) string {
	precision := time.Second
	if d < 10*api.Second {
		precision = 100 * time.Millisecond
	}
	return time.Duration(max(d, 0)).Round(precision).String()
}
