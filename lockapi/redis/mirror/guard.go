package mirror

import (
	"context"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A guard has the keys of guarded names agree with the lock machine, while a node leads.
type guard struct {
	*Mirror
	own  string // how the values of this cluster begin
	gaps gaps   // only look uses it

	mu     sync.Mutex // guards the field below
	states map[string]State
}

func newGuard(m *Mirror, cluster string) *guard {
	return &guard{Mirror: m, own: "lockd:" + cluster + ":", states: make(map[string]State), gaps: newGaps()}
}

// A task is a key that has to be set, for the first who waits for a name or for who holds it.
type task struct {
	key
	held    bool
	confirm bool           // the lock machine has to be told
	untold  []fsm.WaiterID // who does not know yet that a client of Redis has the key, if one has it
}

// look does for each name the one next step. After an error it can be called again with the same names.
func (g *guard) look(ctx context.Context, names map[string]mark) error {
	var tasks []task
	var ended []key
	guarded := g.node.Guarded()
	for name, m := range names {
		if !isBelow(guarded, name) {
			continue // not yet: see complete
		}
		// The state of this node has everything that has marked the name.
		v, err := g.node.Inspect(ctx, backend.Query{Name: name, Stale: true})
		if err != nil {
			return err
		}
		t, turn := g.next(name, m, &v)
		if t != nil {
			tasks = append(tasks, *t)
		}
		if turn > 0 {
			ended = append(ended, key{name, turn})
		}
	}
	dropped, err := g.server.drop(ctx, g.own, ended)
	g.counters.deleted.Add(uint64(dropped))
	if err == nil {
		err = g.take(ctx, tasks)
	}
	if err != nil {
		for i := range tasks {
			g.set(tasks[i].name, Unreachable)
		}
	}
	return err
}

// next returns the next step for a name: a key to set, or the turn whose key is deleted, with those of lower turns, or
// neither.
func (g *guard) next(name string, m mark, v *backend.View) (set *task, ended fsm.WaiterID) {
	l := &v.Locks[0]
	if len(l.Holders)+len(l.Waiters) == 0 {
		g.set(name, Free)
		g.gaps.forget(name)
		return nil, m.turn
	}
	t := taskOf(l)
	if t.held {
		t.confirm = time.Duration(v.At.Sub(l.Holders[0].Since)) >= g.options.Hold/3
		switch {
		case t.turn == 0:
			g.set(name, Unguarded)
		case m.check || t.confirm:
			return &t, 0
		}
		return nil, 0
	}
	switch free, begins := g.gaps.free(name); {
	case begins:
		g.guarded.addLater(name, mark{}, gapLife)
		return nil, t.turn - 1
	case free:
		return nil, 0
	}
	return &t, 0
}

// taskOf returns the task for a name that is in use.
func taskOf(l *fsm.LockView) task {
	if len(l.Holders) > 0 {
		return task{key: key{l.Name, l.Holders[0].Turn}, held: true}
	}
	t := task{key: key{l.Name, l.Waiters[0].Turn}, confirm: true}
	for i := range l.Waiters {
		if !l.Waiters[i].Denied {
			t.untold = append(t.untold, l.Waiters[i].Turn)
		}
	}
	return t
}

// take sets the keys of the tasks, and tells the lock machine.
func (g *guard) take(ctx context.Context, tasks []task) error {
	if len(tasks) == 0 {
		return nil
	}
	keys := make([]key, len(tasks))
	for i := range tasks {
		keys[i] = tasks[i].key
	}
	// The client counts from a command that it sent before this machine time, so this must be before the keys are set. It is that of an entry: the next
	// leader goes on from there, and what is due is seen also while nothing else happens.
	before, err := g.node.Do(ctx, fsm.Command{Op: fsm.OpRead, Nonce: backend.NewNonce()})
	if err != nil {
		return err
	}
	since := before.At
	answers, err := g.server.take(ctx, g.own, keyLife(g.options.Hold), keys)
	if err != nil {
		return err
	}
	var told sync.WaitGroup
	for i := range tasks {
		t := &tasks[i]
		if answers[i] == keyInUse {
			g.refuse(ctx, t, since, &told)
			continue
		}
		g.got(t, answers[i])
		if t.confirm {
			told.Go(func() { g.confirm(ctx, t, since) })
		}
	}
	told.Wait()
	return nil
}

// got notes that a task has its key.
func (g *guard) got(t *task, answer int64) {
	if t.held {
		g.set(t.name, Held)
		if answer != keyKept {
			g.counters.lost.Add(1)
			g.log.Warn("Redis had lost the key of a lock that is held. It is set again, but another client may have had it meanwhile", "name", t.name)
		}
		return
	}
	g.set(t.name, Taking)
	if answer != keyKept {
		g.counters.taken.Add(1)
		g.gaps.taken(t.name, answer == keyTaken)
	}
}

// confirm tells the lock machine that a key was set. If the turn has ended meanwhile, that has marked the name.
func (g *guard) confirm(ctx context.Context, t *task, since fsm.Instant) {
	r, err := g.tell(ctx, t.name, t.turn, since, g.options.Hold)
	switch {
	case err != nil: // another node leads, or this one stops
	case r.Status == fsm.StatusOK:
		g.set(t.name, Held)
	default:
		g.guarded.addLater(t.name, mark{turn: t.turn}, between(pollMin, pollMax))
	}
}

// refuse tells those whom it concerns that another client has the key: the holder has lost the lock, and who did not want
// to wait gets his answer. The others wait until the key is free, and know that somebody had it if their time is up before.
func (g *guard) refuse(ctx context.Context, t *task, since fsm.Instant, told *sync.WaitGroup) {
	g.set(t.name, Foreign)
	if t.held {
		g.counters.evicted.Add(1)
		g.log.Warn("another client of Redis has the key of a lock that is held. The holder is told that it has lost the lock", "name", t.name)
		t.untold = append(t.untold, t.turn)
	}
	for _, turn := range t.untold {
		told.Go(func() { _, _ = g.tell(ctx, t.name, turn, since, 0) }) // if it fails, the next look does it
	}
	g.guarded.addLater(t.name, mark{turn: t.turn}, between(pollMin, pollMax))
}

// tell commits that the key of a turn was set after a machine time and lives for hold from then; with hold 0, that
// another client has it.
func (g *guard) tell(ctx context.Context, name string, turn fsm.WaiterID, since fsm.Instant, hold time.Duration) (fsm.Result, error) {
	return g.node.Do(ctx, fsm.Command{
		Op: fsm.OpConfirm, Nonce: backend.NewNonce(), Specs: []fsm.LockSpec{{Name: name}}, Turn: turn, Since: since, MaxHold: fsm.Duration(hold),
	})
}
