package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestRaise: a state only takes the commands of its level. OpLevel raises the level for the entries
// after it, and for the commands after it in its own; it never lowers it.
func TestRaise(t *testing.T) {
	s := NewAt(LevelBasic)
	open := Command{Op: OpOpen, Nonce: Nonce{Lo: 1}, TTL: Second}
	write := Command{
		Op: OpWrite, Session: 1, Incarnation: 1, Seq: 1, Mark: 1, Writes: []Write{{Name: "a", Kind: WritePut}},
	}
	next := write
	next.Seq = 2
	before := s.View()
	for i, step := range []struct {
		command Command
		status  Status
		level   Level
	}{
		{open, StatusOK, LevelBasic},
		{write, StatusLevel, LevelBasic},
		{Command{Op: OpLevel, Nonce: Nonce{Lo: 3}, Level: LevelFirst}, StatusOK, LevelFirst},
		{write, StatusLevel, LevelFirst}, // a retry gets the first response
		{next, StatusOK, LevelFirst},
		{Command{Op: OpLevel, Nonce: Nonce{Lo: 4}, Level: LevelLatest}, StatusOK, LevelLatest},
		{Command{Op: OpLevel, Nonce: Nonce{Lo: 5}, Level: LevelFirst}, StatusOK, LevelLatest},
	} {
		out := s.Apply(Index(i+1), 1, &Entry{Commands: []Command{step.command}})
		if out[0].Result.Status != step.status || s.Level() != step.level {
			t.Errorf("step %d: %v at level %d", i, out[0].Result.Status, s.Level())
		}
	}
	if before.Level() != LevelBasic || restored(t, s).Level() != LevelLatest {
		t.Errorf("level %d in the earlier view, %d after a restore", before.Level(), restored(t, s).Level())
	}
}

// TestLevelOfOps: only the session and lock ops, and OpLevel, are valid at LevelBasic.
func TestLevelOfOps(t *testing.T) {
	for op := OpOpen; op < opEnd; op++ {
		c := Command{Op: op}
		basic := c.Validate(LevelBasic).Status != StatusLevel
		if want := op <= OpResume; basic != want && op != OpLevel {
			t.Errorf("%v at LevelBasic: %v", op, basic)
		}
	}
	c := Command{Op: OpLevel, Level: LevelLatest}
	if r := c.Validate(LevelFirst); r.Status != 0 {
		t.Errorf("raise: %v", r.Status)
	}
	c.Level++
	if r := c.Validate(LevelLatest); r.Status != StatusLevel {
		t.Errorf("raise to a level that this build does not know: %v", r.Status)
	}
}

// A backend on an external store relies on LevelBasic to reject these options: its state would
// otherwise grant what other processes cannot see.
func TestBasicLevelRejectsOptions(t *testing.T) {
	for name, set := range map[string]func(*Command){
		"MinHold":    func(c *Command) { c.MinHold = Second },
		"Detect":     func(c *Command) { c.Detect = true },
		"Within":     func(c *Command) { c.Within = []GrantRef{{Session: 1, Grant: 1}} },
		"MaxWaiters": func(c *Command) { c.MaxWaiters = 1 },
		"Need":       func(c *Command) { c.Need = 1 },
		"Converts":   func(c *Command) { c.Converts = 1 },
	} {
		c := Command{Op: OpAcquire, Session: 1, Incarnation: 1, Seq: 1}
		c.Specs = []LockSpec{{Name: "a", Kind: KindLock, Mode: Exclusive}}
		set(&c)
		if basic, first := c.Validate(LevelBasic), c.Validate(LevelFirst); basic != (Result{Status: StatusLevel}) ||
			first.Status != 0 {
			t.Errorf("%s: %+v at LevelBasic, %+v at LevelFirst", name, basic, first)
		}
	}
}

// A node of the previous release would not recall anything.
func TestFirstLevelRejectsRecalls(t *testing.T) {
	s := NewAt(LevelFirst)
	play(t, s, "open a", "open b", "s1#1 acquire x")
	for _, line := range []string{
		"s1#2 acquire y notify", "s1#3 acquire y cache=16", "s1#4 keep g1", "s2#1 recall x", "s2#2 recall x notify",
	} {
		if r := play(t, s, line); r.Status != StatusLevel {
			t.Errorf("%s: %v", line, r.Status)
		}
	}
	for _, line := range []string{"s1#5 acquire y notify", "s2#3 acquire x wait=forever notify"} {
		raised := restored(t, s)
		raised.level = LevelSecond
		play(t, raised, line)
		raised.level = LevelFirst
		if _, err := Restore(bytes.NewReader(snapshot(t, raised))); !errors.Is(err, ErrCorrupt) {
			t.Errorf("snapshot after %s: %v", line, err)
		}
	}
}

// TestLaterLevel: an entry that raises the level above what this build knows, and a snapshot of
// such a level, are not taken for damaged. The error says what to do.
func TestLaterLevel(t *testing.T) {
	check := func(what string, err error) {
		if !errors.Is(err, ErrLevel) || errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(),
			fmt.Sprintf("feature level %d, this build supports %d: install", LevelLatest+1, LevelLatest)) {
			t.Errorf("%s: %v", what, err)
		}
	}
	raise := &Entry{Commands: []Command{{Op: OpRead}, {Op: OpLevel, Level: LevelLatest + 1}}}
	check("entry", DecodeEntry(encodeEntry(raise), new(Entry)))
	s := exampleState(t)
	s.level = LevelLatest + 1
	_, err := Restore(bytes.NewReader(snapshot(t, s)))
	check("snapshot", err)
}

// TestRaiseInUse raises the level of a state that already has locks, semaphores and waits. Both it
// and a restored copy continue as the model predicts.
func TestRaiseInUse(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := newHarnessAt(t, LevelBasic)
		for range 1 + pick(t, "entries before", 30) {
			h.step()
		}
		h.index++
		raise := &Entry{Term: h.term, Commands: []Command{{Op: OpLevel, Level: LevelLatest}}}
		h.s.Apply(h.index, h.term, raise)
		h.replica.Apply(h.index, h.term, raise)
		h.model.level = LevelLatest
		for range 1 + pick(t, "entries after", 30) {
			h.step()
		}
	})
}
