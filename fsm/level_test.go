package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestLaterLevel: an entry that raises the level above what this build knows, and a snapshot of
// such a level, are not taken for damaged. The error says what to do.
func TestLaterLevel(t *testing.T) {
	check := func(what string, err error) {
		if !errors.Is(err, api.ErrLevel) || errors.Is(err, api.ErrCorrupt) || !strings.Contains(err.Error(),
			fmt.Sprintf("feature level %d, this build supports %d: install", api.LevelLatest+1, api.LevelLatest)) {
			t.Errorf("%s: got %v; want ErrLevel with both levels and advice, and not ErrCorrupt", what, err)
		}
	}
	raise := &Entry{Commands: []api.Command{{Op: api.OpRead}, {Op: api.OpLevel, Level: api.LevelLatest + 1}}}
	check("entry", DecodeEntry(encodeEntry(raise), new(Entry)))
	s := exampleState(t)
	s.level = api.LevelLatest + 1
	_, err := Restore(bytes.NewReader(snapshot(t, s)))
	check("snapshot", err)
}

// Otherwise a flipped bit would make a fleet wait for a build that does not exist.
func TestDamagedLevel(t *testing.T) {
	damaged := snapshot(t, exampleState(t))
	damaged[len(snapshotMagic)+api.FormatSize+4+1] |= 0x40 // after the header's length and kind
	if _, err := Restore(bytes.NewReader(damaged)); !errors.Is(err, api.ErrCorrupt) || errors.Is(err, api.ErrLevel) {
		t.Errorf("got %v; want ErrCorrupt, and not ErrLevel", err)
	}
}
