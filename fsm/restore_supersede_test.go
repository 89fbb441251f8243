package fsm

import "testing"

// The verdict is in snapshots and in backups, and no earlier View sees it.
//
//fault:verdict-not-recorded
func TestVerdictIsKept(t *testing.T) {
	s := New()
	play(t, s, "supersede first")
	earlier := s.View()
	play(t, s, "supersede second")
	wantPrinted(t, "[second first] [own second first] [first]",
		restored(t, s).Predecessors(), s.Past("own").Clusters, earlier.recovery.clusters)
}
