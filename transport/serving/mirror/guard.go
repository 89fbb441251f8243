package mirror

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A guard keeps the keys of guarded names consistent with the state machine while the node leads.
type guard struct {
	*Mirror
	own  string // prefix of this cluster's values
	gaps gaps   // used only by reconcile
	// readOnlySince is when Redis first responded as a replica after it last set a key, or zero. It
	// is used only by reconcile.
	readOnlySince time.Time

	mu     sync.Mutex // guards the field below
	states map[string]State
}

func newGuard(m *Mirror, cluster string) *guard {
	return &guard{Mirror: m, own: "lockd:" + cluster + ":", states: make(map[string]State), gaps: newGaps()}
}

// A task is a key to set for a name's holder or first waiter.
type task struct {
	key
	held       bool
	confirm    bool           // the state machine must be notified
	unnotified []api.WaiterID // waiters to notify if a Redis client holds the key
}

// reconcile takes the next step for each name. After an error it can be retried with the same
// names.
func (g *guard) reconcile(ctx context.Context, names map[string]mark) error {
	var waiters, holders []task
	var ended []key
	guarded := g.node.Guarded()
	for name, m := range names {
		if !isBelow(guarded, name) {
			continue // not yet: see complete
		}
		// The local state includes every change that marked the name.
		v, err := g.node.Inspect(ctx, backend.Query{Name: name, Stale: true})
		if err != nil {
			return err
		}
		switch t, k := g.next(name, m, &v); {
		case k != nil:
			ended = append(ended, *k)
		case t == nil:
		case t.held:
			holders = append(holders, *t)
		default:
			waiters = append(waiters, *t)
		}
	}
	tasks := slices.Concat(waiters, holders)
	err := g.drop(ctx, ended)
	if err == nil {
		err = g.take(ctx, tasks)
	}
	if err != nil {
		for i := range tasks {
			g.set(tasks[i].name, Unreachable)
		}
	}
	if redis.IsReadOnlyError(err) {
		if g.readOnlySince.IsZero() {
			g.readOnlySince = time.Now()
		} else if time.Since(g.readOnlySince) >= replicaMax {
			g.revokeAll(ctx)
		}
	}
	return err
}

// revokeAll ends every guarded grant. Redis clients lock on a master that the mirror does not
// reach, and that might never have had the keys. The next reconcile retries what fails.
func (g *guard) revokeAll(ctx context.Context) {
	revoked := g.counters.evicted.Load()
	for s := (sweep{prefixes: g.guarded.prefixes}); !s.done(); {
		page, err := s.next(ctx, g.node)
		if err != nil {
			return // the node is stopping
		}
		var told sync.WaitGroup
		for i := range page.Locks {
			l := &page.Locks[i]
			if len(l.Holders) == 0 || l.Holders[0].Turn == 0 {
				continue
			}
			told.Go(func() {
				r, err := g.commit(ctx, l.Name, l.Holders[0].Turn, l.Holders[0].Since, 0)
				if err == nil && r.Status == api.StatusOK {
					g.counters.evicted.Add(1)
				}
			})
		}
		told.Wait()
	}
	if revoked = g.counters.evicted.Load() - revoked; revoked > 0 {
		g.log.Error("Redis is still a replica; revoked the guarded locks: point the mirror at the master",
			"redis", g.server.address, "locks", revoked)
	}
}

// next returns the next step for a name, if any: a key to set, or the highest turn whose key is to
// be deleted.
func (g *guard) next(name string, m mark, v *backend.View) (set *task, ended *key) {
	l := &v.Locks[0]
	// A waiter behind a prefix lock needs no key yet. It rejoins the queue with a new turn.
	if len(l.Holders) == 0 && l.NextTurn == 0 || l.Kind == api.KindPrefix {
		g.set(name, Free)
		g.gaps.forget(name)
		if m.turn == 0 && !m.handed {
			return nil, nil
		}
		return nil, &key{name, m.turn}
	}
	t := taskOf(l)
	if t.held {
		t.confirm = time.Duration(v.At.Sub(l.Holders[0].Since)) >= g.options.Hold/3
		switch {
		case t.turn == 0:
			g.set(name, Unguarded)
		case m.check || t.confirm:
			return &t, nil
		}
		return nil, nil
	}
	switch free, begins := g.gaps.free(name); {
	case begins:
		g.guarded.addLater(name, mark{}, gapLife)
		return nil, &key{name, t.turn - 1}
	case free:
		return nil, nil
	}
	return &t, nil
}

// taskOf returns the task for a name that is in use.
func taskOf(l *api.LockView) task {
	if len(l.Holders) > 0 {
		return task{key: key{l.Name, l.Holders[0].Turn}, held: true}
	}
	t := task{key: key{l.Name, l.NextTurn}, confirm: true}
	for i := range l.Waiters {
		if !l.Waiters[i].Denied {
			t.unnotified = append(t.unnotified, l.Waiters[i].Turn)
		}
	}
	return t
}

// drop deletes the keys of ended turns.
func (g *guard) drop(ctx context.Context, ended []key) error {
	results, err := g.server.drop(ctx, g.own, ended)
	if err != nil {
		return err
	}
	for i, k := range ended {
		if r := results[i]; r.err != nil {
			g.recordTrouble(k, false, r.err)
		} else {
			g.guarded.troubles.remove(k.name)
			g.counters.deleted.Add(uint64(r.value))
		}
	}
	return nil
}

// recordTrouble records that the step for one name has failed.
func (g *guard) recordTrouble(k key, inUse bool, err error) {
	if inUse {
		g.set(k.name, Refused)
	}
	retry := mark{turn: k.turn, check: true, handed: true}
	g.guarded.troubles.add(g.log, k.name, retry, inUse, fmt.Errorf("cannot be guarded: %w", err))
}

// setKeys calls takeScript for tasks, whose waiters must precede their holders, and records which
// names have trouble.
func (g *guard) setKeys(ctx context.Context, tasks []task) ([]result, error) {
	var waiters, holders []key
	for i := range tasks {
		if t := &tasks[i]; t.held {
			holders = append(holders, t.key)
		} else {
			waiters = append(waiters, t.key)
		}
	}
	results, err := g.server.take(ctx, g.own, keyLife(g.options.Hold), waiters, holders...)
	if err != nil {
		return nil, err
	}
	for i := range tasks {
		if results[i].err != nil {
			g.recordTrouble(tasks[i].key, true, results[i].err)
		} else {
			g.guarded.troubles.remove(tasks[i].name)
		}
	}
	return results, nil
}

// take sets the tasks' keys and notifies the state machine.
func (g *guard) take(ctx context.Context, tasks []task) error {
	if len(tasks) == 0 {
		return nil
	}
	if !slices.ContainsFunc(tasks, g.needsEntry) {
		return g.poll(ctx, tasks)
	}
	// The client counts from a command that it sent before this machine time, so read it before
	// setting the keys. Use the time of a log entry: the next leader resumes from there, and
	// deadlines are seen even when the cluster is idle.
	before, err := g.node.Do(ctx, api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	if err != nil {
		return err
	}
	since := before.At
	results, err := g.setKeys(ctx, tasks)
	if err != nil {
		return err
	}
	var told sync.WaitGroup
	for i := range tasks {
		t := &tasks[i]
		//fault:failed-step-is-confirmed false
		if results[i].err != nil {
			continue
		}
		if results[i].value == keyInUse {
			g.refuse(ctx, t, since, &told)
			continue
		}
		g.recordTaken(t, results[i].value)
		if t.confirm {
			told.Go(func() { g.confirm(ctx, t, since) })
		}
	}
	told.Wait()
	return nil
}

// needsEntry reports whether a task is likely to have something to tell the state machine.
func (g *guard) needsEntry(t task) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.states[t.name]
	return t.held || s != Unreachable && s != Refused && (s != Foreign || len(t.unnotified) > 0)
}

// poll tries to set the keys of waiters without a log entry, so that a long wait for Redis or one
// of its clients costs the cluster nothing. If there is news, take then repeats the call.
func (g *guard) poll(ctx context.Context, tasks []task) error {
	results, err := g.setKeys(ctx, tasks)
	if err != nil {
		return err
	}
	for i := range tasks {
		switch t := &tasks[i]; {
		case results[i].err != nil:
		case results[i].value == keyInUse:
			g.recordInUse(t)
		default:
			g.recordTaken(t, results[i].value)
			g.guarded.add(t.name, mark{turn: t.turn})
		}
	}
	return nil
}

// recordInUse records that another client holds a task's key or gets it first, and polls it soon.
func (g *guard) recordInUse(t *task) {
	g.set(t.name, Foreign)
	//fault:gap-costs-the-position skip
	g.gaps.forget(t.name) // a gap would give up the cluster's position
	g.guarded.addLater(t.name, mark{turn: t.turn}, pollPause())
}

// recordTaken records that a task's key is set.
func (g *guard) recordTaken(t *task, response int64) {
	g.readOnlySince = time.Time{}
	if t.held {
		g.set(t.name, Held)
		if response != keyKept {
			g.counters.lost.Add(1)
			g.log.Warn("Redis lost the key of a held lock; restored it, but another client may have held it in between",
				"name", t.name)
		}
		return
	}
	g.set(t.name, Taking)
	if response != keyKept {
		g.counters.taken.Add(1)
		g.gaps.taken(t.name, response == keyTaken)
	}
}

// confirm notifies the state machine that a key was set. If the turn has since ended, that change
// has marked the name.
func (g *guard) confirm(ctx context.Context, t *task, since api.Instant) {
	r, err := g.commit(ctx, t.name, t.turn, since, g.options.Hold)
	switch {
	case err != nil: // lost leadership, or shutting down
	case r.Status == api.StatusOK:
		g.set(t.name, Held)
	default:
		g.guarded.addLater(t.name, mark{turn: t.turn}, pollPause())
	}
}

// refuse reports that another client holds the key. The holder loses the lock, and non-waiting
// acquires fail. Waiters keep waiting and, if they time out, learn that the lock was busy.
func (g *guard) refuse(ctx context.Context, t *task, since api.Instant, told *sync.WaitGroup) {
	g.recordInUse(t)
	if t.held {
		g.counters.evicted.Add(1)
		g.log.Warn("another Redis client has the key of a held lock; revoking the lock", "name", t.name)
		t.unnotified = append(t.unnotified, t.turn)
	}
	for _, turn := range t.unnotified {
		told.Go(func() { _, _ = g.commit(ctx, t.name, turn, since, 0) }) // retried by the next reconcile
	}
}

// commit commits that a turn's key was set after the machine time since and lasts for hold from
// then. A zero hold means that another client has the key, or might have it.
func (g *guard) commit(
	ctx context.Context, name string, turn api.WaiterID, since api.Instant, hold time.Duration,
) (api.Result, error) {
	return g.node.Do(ctx, api.Command{
		Op: api.OpConfirm, Nonce: backend.NewNonce(), Specs: []api.LockSpec{{Name: name}}, Turn: turn, Since: since,
		MaxHold: api.Duration(hold),
	})
}
