//go:build linux || darwin

package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// openUnwatched returns a backend that polls only when the test does.
func openUnwatched(t *testing.T, dir string) *Backend { return unwatch(mustOpen(t, dir)) }

func unwatch(b *Backend) *Backend {
	b.control.closing.Store(true)
	b.control.wake(b.control.slot)
	b.work.Wait()
	b.control.closing.Store(false)
	b.follow()
	return b
}

// wakes counts the signals that b gets during an action.
func (b *Backend) wakes(action func()) uint32 {
	signal := &b.control.slots[b.control.slot].signal
	before := signal.Load()
	action()
	return signal.Load() - before
}

var onlyX = []api.LockSpec{backend.Exclusive("x")}

// A process is woken only by entries that affect it.
func TestAffectedProcessesAreWoken(t *testing.T) {
	dir := t.TempDir()
	active, asleep := openUnwatched(t, dir), openUnwatched(t, dir)
	holder, waiter := newSession(t, active, 1), newSession(t, asleep, 2)
	ask(t, active, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: onlyX})
	waitOften(t, asleep, waiter, onlyX[0], 1)
	for _, c := range []struct {
		command api.Command
		want    uint32
	}{
		{api.Command{Op: api.OpClose, Session: holder, Seq: 2}, 1},
		{api.Command{Op: api.OpRead}, 0},
	} {
		if got := asleep.wakes(func() { ask(t, active, c.command) }); got != c.want {
			t.Errorf("%v: woken %d times, want %d", c.command.Op, got, c.want)
		}
	}
}

// A holder does not follow the log, and a process that takes its locks away may die right after the
// append. The holder is therefore woken first.
func TestLosersAreWokenFirst(t *testing.T) {
	dir := t.TempDir()
	active, asleep := openUnwatched(t, dir), openUnwatched(t, dir)
	ask(t, asleep, api.Command{Op: api.OpAcquire, Session: newSession(t, asleep, 1), Seq: 1, Specs: onlyX})
	ask(t, active, api.Command{Op: api.OpRead})
	force := newCall(&api.Command{Op: api.OpForce, Specs: onlyX})
	woken := asleep.wakes(func() { active.wakeLosers([]*call{force}) })
	require.EqualValues(t, 1, woken, "the holder must be woken before its lock is released by force")
}

func TestCommandsThatNeedAnEarlierPoll(t *testing.T) {
	b := openUnwatched(t, t.TempDir())
	later := b.control.machineTime().Add(2 * api.Hour)
	for i, c := range []struct {
		name          string
		planned       api.Instant
		wait, maxHold api.Duration
		want          uint32
	}{
		{"x", later, 0, 0, 0},
		{"x", later, api.Hour, 0, 1},
		{"short", later, 0, api.Hour, 1},
		{"long", later, 0, 3 * api.Hour, 0},
		{"idle", never, 0, 0, 1},
	} {
		acquire := api.Command{
			Op: api.OpAcquire, Session: newSession(t, b, uint64(i+1)), Seq: 1, Wait: c.wait, MaxHold: c.maxHold,
			Specs: []api.LockSpec{backend.Exclusive(c.name)},
		}
		b.planned = c.planned
		if got := b.wakes(func() { ask(t, b, acquire) }); got != c.want {
			t.Errorf("%+v: woken %d times", c, got)
		}
	}
}

func TestPollsSlowDownWhenIdle(t *testing.T) {
	b := openUnwatched(t, t.TempDir())
	sleeps := func(least, most time.Duration) {
		t.Helper()
		if got, _ := b.poll(); got < least || got > most {
			t.Errorf("sleeps for %v, want %v to %v", got, least, most)
		}
	}
	ask(t, b, api.Command{Op: api.OpAcquire, Session: newSession(t, b, 1), Seq: 1, Specs: onlyX, MaxHold: api.Hour})
	sleeps(idleAfter, idleAfter)
	waiter := newSession(t, b, 2)
	waitOften(t, b, waiter, onlyX[0], 1)
	sleeps(deathCheck, deathCheck)
	ask(t, b, api.Command{Op: api.OpClose, Session: waiter, Seq: 2})
	sleeps(deathCheck, deathCheck)
	sleeps(time.Minute, time.Hour)
}
