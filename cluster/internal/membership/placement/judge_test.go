package placement

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
)

// decision describes the first decision about a view that does not change, or returns "stays".
func decision(v *View, last Move) string {
	var j Judge
	for now := time.Duration(0); now < Respite+time.Minute; now += beat {
		if to, why := j.Decide(now, v, last.After(now)); to != "" {
			return fmt.Sprint(to, " ", why, " ", now)
		}
	}
	return "stays"
}

func TestDecisions(t *testing.T) {
	busy := func(v *View) { v.Rate = busyRate }
	bLags := func(v *View) { v.Voters[1].CaughtUp = false }
	for what, c := range map[string]struct {
		view *View
		want string
	}{
		"equals":                       {three(), "stays"},
		"one voter":                    {equals("a"), "stays"},
		"distant leader":               {three(far("a")), "b faster 5s"},
		"distant follower":             {three(far("b")), "stays"},
		"lossy leader":                 {three(links("bc", "a", Link{Loss: 0.1})), "b faster 5s"},
		"one lossy link":               {three(links("a", "b", Link{Loss: 0.1})), "stays"},
		"slightly slower disk":         {three(disk("a", 11*ms)), "stays"},
		"slow disk":                    {three(disk("a", 260*ms)), "b faster 2s"},
		"very slow disk":               {three(disk("a", 4000*ms)), "b faster 500ms"},
		"all disks are slow":           {three(disk("a", 900*ms), disk("bc", 500*ms)), "stays"},
		"slow disk in the quorum":      {three(far("a"), disk("b", 80*ms)), "stays"},
		"starved leader":               {three(starved("a", 500*ms)), "b faster 500ms"},
		"starved by its own work":      {three(starved("a", 500*ms), far("a"), busy), "stays"},
		"all are short of CPU":         {three(starved("a", 130*ms), starved("bc", 30*ms)), "stays"},
		"lagging successor":            {three(far("a"), bLags), "c faster 5s"},
		"leaving successor":            {three(far("a"), unfit("b")), "c faster 5s"},
		"silent voter":                 {three(far("a"), silent("b")), "stays"},
		"silent voter, very slow disk": {three(disk("a", 4000*ms), silent("b")), "c faster 500ms"},
		"preferred and distant":        {three(prefer("b"), far("b")), "b preferred 5s"},
		"preferred leader":             {three(prefer("a"), far("a")), "stays"},
		"preferred, in a crash loop":   {three(prefer("b"), uptime("b", stableAfter-1)), "stays"},
		"preferred, lagging":           {three(prefer("b"), bLags), "stays"},
		"preferred, leaving":           {three(prefer("b"), unfit("b")), "stays"},
		"preferred, dying disk":        {three(prefer("b"), disk("b", 260*ms)), "stays"},
		"preferred, partitioned":       {three(prefer("b"), cut("b", "c")), "stays"},
		"preferred, a silent voter":    {three(prefer("b"), silent("c")), "b preferred 5s"},
		"preferred leader's disk dies": {three(prefer("a"), disk("a", 260*ms)), "b faster 2s"},
	} {
		if got := decision(c.view, Move{}); got != c.want {
			t.Errorf("%s: %s, want %s", what, got, c.want)
		}
	}
}

func TestDecisionsAfterMoves(t *testing.T) {
	slow, hung := three(disk("a", 50*ms)), three(disk("a", 4000*ms))
	for _, c := range []struct {
		moves []Reason
		view  *View
		want  string
	}{
		{[]Reason{Faster}, slow, "c undone 5s"},
		{[]Reason{Faster, Undone}, slow, "b faster 1m5s"},
		{[]Reason{Faster, Undone, Faster}, slow, "c undone 5s"},
		{[]Reason{Faster, Undone, Faster, Undone}, slow, "b faster 2m5s"},
		{[]Reason{Faster, Undone, Faster, UndoneUrgently}, hung, "b faster 2.5s"},
		{[]Reason{Faster, Failed, Faster, Failed}, slow, "b faster 7s"},
		{[]Reason{Preferred, Preferred}, three(prefer("c")), "c preferred 2m5s"},
		{[]Reason{Preferred, Preferred}, hung, "b faster 500ms"},
		{[]Reason{Requested}, slow, "b faster 5s"},
		{[]Reason{Requested}, three(disk("a", time.Second), resting("bc")), "b faster 750ms"},
		{[]Reason{Requested, Requested}, three(prefer("c"), resting("c")), "stays"},
	} {
		var last Move
		for _, why := range c.moves {
			last = last.Next(why, "c")
		}
		if got := decision(c.view, last); got != c.want {
			t.Errorf("after %v: %s, want %s", c.moves, got, c.want)
		}
		if next := last.After(Memory).Next(Faster, "a"); next.Strikes != 0 || !next.Supersedes(last) {
			t.Errorf("long after %v: %+v", c.moves, next)
		}
	}
}

// A process that is paused during a write sees one enormous write time when it resumes.
func TestPausesAreNoEvidence(t *testing.T) {
	var j Judge
	for i := range 100 {
		v := three(disk("a", time.Duration(i%2)*time.Minute))
		if to, _ := j.Decide(time.Duration(i)*time.Minute, v, Move{}); to != "" {
			t.Fatalf("a transfer at observation %d", i)
		}
	}
}

// A preferred voter refuses every transfer for hours. Then the leader's disk hangs.
func TestRefusalsDoNotProtectAHungLeader(t *testing.T) {
	var last Move
	for range strikesMax {
		last = last.Next(Preferred, "a").Next(Failed, "a")
	}
	if got, want := decision(three(disk("a", 4000*ms), unfit("b")), last), "c faster 1m0.5s"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestFutileMovesDoNotProtectAHungLeader(t *testing.T) {
	var last Move
	for range strikesMax {
		last = last.Next(Faster, "a").Next(Undone, "b")
	}
	if got, want := decision(three(disk("a", 4000*ms)), last), "b faster 500ms"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// The leader waits for the faster of two followers, wherever the configuration lists it.
func TestCommitTimeInAnyOrder(t *testing.T) {
	v := three(disk("b", 300*ms), disk("c", 100*ms))
	for _, voters := range kit.Permutations(v.Voters...) {
		v.Voters = voters
		if got := v.CommitTime("a"); got < 100*ms || got >= 200*ms {
			t.Errorf("a commit takes %v with voters %v, want about the 100ms of c's disk", got, voters)
		}
	}
}

func TestCongestedLeader(t *testing.T) {
	congested := links("bc", "a", Link{RoundTrip: 600 * ms})
	for what, c := range map[string]struct {
		view *View
		want bool
	}{
		"its links are slow":        {three(congested), true},
		"it is merely distant":      {three(far("a")), false},
		"its disk is slow":          {three(disk("a", time.Second)), false},
		"the others lack a link":    {three(congested, cut("b", "c")), false},
		"the others' link is alike": {three(congested, links("b", "c", Link{RoundTrip: 500 * ms})), false},
	} {
		if got := c.view.Congested("b"); got != c.want {
			t.Errorf("%s: %t, want %t", what, got, c.want)
		}
	}
}

func TestStalledVotersLeadOnlyIfLeasesAreAtRisk(t *testing.T) {
	for write, want := range map[time.Duration]string{260 * ms: "stays", 4000 * ms: "b faster 500ms"} {
		v := three(disk("a", write))
		for _, id := range []string{"b", "c"} {
			report := v.Reports[id]
			report.Stalled = true
			v.Reports[id] = report
		}
		if got := decision(v, Move{}); got != want {
			t.Errorf("if the leader's writes take %v: %s, want %s", write, got, want)
		}
	}
}
