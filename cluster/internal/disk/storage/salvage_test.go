package storage

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/fsm"
)

// A node died between storing its leader's snapshot and emptying the log that the snapshot
// supersedes. That log must not be applied on top of the snapshot.
func TestSalvageAfterAnInterruptedInstall(t *testing.T) {
	dir := t.TempDir()
	s := writtenStorage(t, dir)
	if err := s.failStop.StoreLogs(testLogs(1, 9)); err != nil { // of term 1
		t.Fatal(err)
	}
	state := fsm.New()
	state.Apply(5, 2, &fsm.Entry{Term: 2})
	_, trans := raft.NewInmemTransport("")
	sink, err := s.snaps.Create(1, 5, 2, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	if err := sink.(privateSink).writeLabel(); err != nil {
		t.Fatal(err)
	}
	if _, err := state.View().WriteTo(sink); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	s.close(t)
	if got, damage := Salvage(dir, s.me.Record()); damage != nil || got.Applied() != 5 {
		t.Errorf("%v, %v", got, damage)
	}
}
