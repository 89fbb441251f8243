package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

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
