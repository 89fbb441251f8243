package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestRaise: a state only takes the commands of its level. OpLevel raises the level for the entries
// after it, and for the commands after it in its own; it never lowers it.
func TestRaise(t *testing.T) {
	s := NewAt(api.LevelBasic)
	open := api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Second}
	write := api.Command{
		Op: api.OpWrite, Session: 1, Incarnation: 1, Seq: 1, Mark: 1, Writes: []api.Write{{Name: "a", Kind: api.WritePut}},
	}
	next := write
	next.Seq = 2
	before := s.View()
	for i, step := range []struct {
		command api.Command
		status  api.Status
		level   api.Level
	}{
		{open, api.StatusOK, api.LevelBasic},
		{write, api.StatusLevel, api.LevelBasic},
		{api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 3}, Level: api.LevelFirst}, api.StatusOK, api.LevelFirst},
		{write, api.StatusLevel, api.LevelFirst}, // a retry gets the first response
		{next, api.StatusOK, api.LevelFirst},
		{api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 4}, Level: api.LevelLatest}, api.StatusOK, api.LevelLatest},
		{api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 5}, Level: api.LevelFirst}, api.StatusOK, api.LevelLatest},
	} {
		out := s.Apply(api.Index(i+1), 1, &Entry{Commands: []api.Command{step.command}})
		if out[0].Result.Status != step.status || s.Level() != step.level {
			t.Errorf("step %d: %v at level %d", i, out[0].Result.Status, s.Level())
		}
	}
	if before.Level() != api.LevelBasic || restored(t, s).Level() != api.LevelLatest {
		t.Errorf("level %d in the earlier view, %d after a restore", before.Level(), restored(t, s).Level())
	}
}

// A node of the previous release would not recall anything.
func TestFirstLevelRejectsRecalls(t *testing.T) {
	s := NewAt(api.LevelFirst)
	play(t, s, "open a", "open b", "s1#1 acquire x")
	for _, line := range []string{
		"s1#2 acquire y notify", "s1#3 acquire y cache=16", "s1#4 keep g1", "s2#1 recall x", "s2#2 recall x notify",
	} {
		if r := play(t, s, line); r.Status != api.StatusLevel {
			t.Errorf("%s: %v", line, r.Status)
		}
	}
	for _, line := range []string{"s1#5 acquire y notify", "s2#3 acquire x wait=forever notify"} {
		raised := restored(t, s)
		raised.level = api.LevelSecond
		play(t, raised, line)
		raised.level = api.LevelFirst
		if _, err := Restore(bytes.NewReader(snapshot(t, raised))); !errors.Is(err, api.ErrCorrupt) {
			t.Errorf("snapshot after %s: %v", line, err)
		}
	}
}

// TestLaterLevel: an entry that raises the level above what this build knows, and a snapshot of
// such a level, are not taken for damaged. The error says what to do.
func TestLaterLevel(t *testing.T) {
	check := func(what string, err error) {
		if !errors.Is(err, api.ErrLevel) || errors.Is(err, api.ErrCorrupt) || !strings.Contains(err.Error(),
			fmt.Sprintf("feature level %d, this build supports %d: install", api.LevelLatest+1, api.LevelLatest)) {
			t.Errorf("%s: %v", what, err)
		}
	}
	raise := &Entry{Commands: []api.Command{{Op: api.OpRead}, {Op: api.OpLevel, Level: api.LevelLatest + 1}}}
	check("entry", DecodeEntry(encodeEntry(raise), new(Entry)))
	s := exampleState(t)
	s.level = api.LevelLatest + 1
	_, err := Restore(bytes.NewReader(snapshot(t, s)))
	check("snapshot", err)
}

// TestRaiseInUse raises the level of a state that already has locks, semaphores and waits. Both it
// and a restored copy continue as the model predicts.
func TestRaiseInUse(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := newHarnessAt(t, api.LevelBasic)
		for range 1 + pick(t, "entries before", 30) {
			h.step()
		}
		h.index++
		raise := &Entry{Term: h.term, Commands: []api.Command{{Op: api.OpLevel, Level: api.LevelLatest}}}
		h.s.Apply(h.index, h.term, raise)
		h.replica.Apply(h.index, h.term, raise)
		h.model.level = api.LevelLatest
		for range 1 + pick(t, "entries after", 30) {
			h.step()
		}
	})
}
