package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

//fault:wind-down-grants
//fault:wind-down-hands-over
func TestWindDownGrantsNothing(t *testing.T) {
	t.Parallel()
	for seed := range historyCount() / 2 {
		h := newHistory(t, seeded(seed), New, withWindDowns|withNodes|withCrowds, allFeatures&^withRecoveries)
		wasWinding := false
		h.checks = append(h.checks, func(e *Entry, _ []api.Outcome) {
			resumes := slices.ContainsFunc(e.Commands, func(c api.Command) bool { return c.Op == api.OpTakeover })
			if wasWinding && !resumes && h.s.timings.Granted > 0 {
				h.fail("a lock was granted during a wind-down")
			}
			wasWinding = h.s.winding.begun
		})
		h.run(60)
	}
}

//fault:holders-are-not-told
func TestWindDownTellsEveryHolderOnce(t *testing.T) {
	const grants = windDownGrantsMax // of three names each, so that a command stops inside one
	s := New()
	play(t, s, "open a", "open b")
	for i := range grants {
		play(t, s, fmt.Sprintf("s%d#%d acquire a%d,b%[3]d,c%[3]d", 1+i%2, 1+i/2, i))
	}
	commands := 1
	for r := play(t, s, "wind-down w"); r.Unfinished(); r = play(t, s, "wind-down w") {
		s = restored(t, s)
		commands++
	}
	wantPrinted(t, "3 500 500 3000", commands, len(s.session(1).events), len(s.session(2).events), s.View().Holding(0))
}

//fault:wind-down-outlasts-takeover
func TestTakeoverEndsWindDown(t *testing.T) {
	s := New()
	play(t, s, "open a", "wind-down w", "takeover t")
	wantPrinted(t, "ok", play(t, s, "s1#1 acquire x").Status)
}

func TestHoldingOmitsWhatNoHolderWouldEnd(t *testing.T) {
	s := New()
	play(t, s, "open a", "s1#1 acquire done min=1m", "s1#2 release g1", "s1#3 acquire maintenance for=none max=1h key=m")
	wantPrinted(t, "2 0", s.grants.Len(), s.View().Holding(0))
	play(t, s, "s1#4 acquire script for=none max=1m key=s")
	wantPrinted(t, "1", s.View().Holding(0))
}
