package fsm

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/test/kit/golden"
)

// These tests pin what storybooks do not print, but two builds in one cluster must agree on:
// encodings, the hash chain, and the steps, which decide where an entry stops. They run at
// LevelFirst, which a later level must leave as it is. This adds a new storybook's checksum:
//
//	go test ./fsm -run Golden -rewrite

// recordsOf returns a snapshot without its format version and checksum.
func recordsOf(snapshot []byte) []byte {
	return snapshot[len(snapshotMagic)+api.FormatSize : len(snapshot)-4]
}

// Each storybook also runs with budgets so small that most work is deferred.
func TestGoldenStories(t *testing.T) {
	small := stepLimits{entry: 60, commands: 15, expiry: 23, backlog: 22, command: 11, waits: 1}
	golden.Check(t, "stories", func(w io.Writer) {
		for _, book := range storybooks(t) {
			name := strings.TrimSuffix(filepath.Base(book), ".txt")
			if name != "limits_of_sessions" && name != "pages" && name != "sweep_limit" { // too large
				fmt.Fprintf(w, "%-16s %s; deferred: %s\n", name, digest(t, book, nodeSteps), digest(t, book, small))
			}
		}
	})
}

// digest applies a storybook's entries, and returns their steps and a checksum of all bytes that
// nodes exchange. It also checks that an entry changes no earlier View.
func digest(t *testing.T, book string, budget stepLimits) string {
	s := NewAt(api.LevelFirst)
	term := api.Term(1)
	steps := 0
	sum := crc32.NewIEEE()
	s.budget = budget
	view, viewed := s.View(), snapshot(t, s)
	var bodies []string
	datadriven.RunTest(t, book, func(t *testing.T, d *datadriven.TestData) string {
		if d.Cmd == "backup" {
			s, bodies = NewAt(api.LevelFirst), backupOf(t, s).Inheritance()
			s.budget = budget
		}
		if d.Cmd != "entry" {
			return d.Expected
		}
		var e Entry
		e, term, _ = parseEntry(t, d, s.Now(), term)
		fillBodies(&e, bodies)
		e.Commands = validAtFirstLevel(e.Commands)
		sum.Write(encodeEntry(&e))
		raw := reencode(t, &e)
		for more := true; more; more = len(e.Commands) > 0 {
			for _, o := range s.Apply(s.Applied()+1, term, &e) {
				sum.Write(api.AppendOutcome(nil, &o))
			}
			e.Commands, steps = e.Commands[s.Ran():], steps+s.Steps()
		}
		clear(raw)
		if !bytes.Equal(viewBytes(t, view), viewed) {
			t.Errorf("%s: an earlier View has changed", d.Pos)
		}
		view = s.View()
		viewed = viewBytes(t, view)
		sum.Write(recordsOf(viewed)) // includes the hash chain
		return d.Expected
	})
	return fmt.Sprintf("%5d steps, %08x", steps, sum.Sum32())
}

// validAtFirstLevel omits the commands that never reach a log. Once a later level accepts one, as
// after a limit is raised, the first level rejects it for another reason.
func validAtFirstLevel(all []api.Command) (valid []api.Command) {
	for _, c := range all {
		if c.Validate(api.LevelFirst).Status == 0 {
			valid = append(valid, c)
		}
	}
	return valid
}

// A deadlock search can run out of budget at any visit. All nodes must then stop at the same one,
// and none may report a deadlock that a complete search does not find.
func TestGoldenSearches(t *testing.T) {
	golden.Check(t, "searches", func(w io.Writer) {
		sum, deadlocks := crc32.NewIEEE(), 0
		for seed := range uint64(60) {
			p := newLockers(t, seed)
			p.choosy = seed%3 == 0
			for range 25 {
				if all := p.grants(); len(all) > 0 && p.r.IntN(4) == 0 {
					p.s.endGrant(all[p.r.IntN(len(all))], api.StatusOK)
					p.s.handOver()
				}
				c := p.acquire()
				searchWithEachBudget(t, p.s, &c, sum)
				if apply(p.s, c).Status == api.StatusDeadlock {
					deadlocks++
				}
				fmt.Fprintln(sum, p.s.Chain(), p.s.Steps())
			}
		}
		fmt.Fprintf(w, "%d deadlocks, %08x\n", deadlocks, sum.Sum32())
	})
}

func searchWithEachBudget(t *testing.T, s *State, c *api.Command, w io.Writer) {
	r := request{holder: holderOf(c), turn: turnLast, need: c.Need, within: s.proven(c.Within)}
	if c.Converts != 0 && s.convertible(&r, c).Status != 0 {
		return
	}
	s.visitsLeft = deadlockVisitsMax
	_, complete := s.closesCycle(r, c.Specs)
	for budget := range min(deadlockVisitsMax-s.visitsLeft+2, 60) {
		s.visitsLeft = budget
		cycle, closes := s.closesCycle(r, c.Specs)
		if closes && !complete {
			t.Errorf("a search of %d visits reports a false deadlock: %v", budget, cycle)
		}
		refusal := api.Deadlocked(cycle, api.NoSpec)
		fmt.Fprintln(w, closes, refusal.Raw().Body, s.visitsLeft, s.unchecked)
	}
}

// Random mixes reach combinations of features that no storybook has.
func TestGoldenHistories(t *testing.T) {
	const features = withTinyBudgets*2 - 1 // those of LevelFirst
	golden.Check(t, "histories", func(w io.Writer) {
		for seed := range 32 {
			h, sum := newHistory(t, seeded(seed), func() *State { return NewAt(api.LevelFirst) }, 0, features), crc32.NewIEEE()
			h.checks = []func(*Entry, []api.Outcome){
				func(*Entry, []api.Outcome) { fmt.Fprintln(sum, h.s.Chain(), h.s.Steps()) },
			}
			h.run(120)
			sum.Write(recordsOf(snapshot(t, h.s)))
			fmt.Fprintf(w, "%2d %08x\n", seed, sum.Sum32())
		}
	})
}

// The version is a literal too, because a golden file can be deleted and written again.
func TestGoldenVersion(t *testing.T) {
	require.Equal(t, "3c71d601", fmt.Sprintf("%08x", api.FormatVersion),
		"Format 1-3c71d6 is final: with another version, lockd would refuse its users' data, nodes and clients. "+
			"Undo the change, and use a feature level: see docs/internals/feature-levels.md.")
	golden.Check(t, "version", func(w io.Writer) { fmt.Fprintf(w, "%x\n", api.AppendFormat(nil)) })
}

func TestGoldenLimits(t *testing.T) {
	golden.Check(t, "limits", func(w io.Writer) {
		fmt.Fprintln(w, "jobs:", quota.JobsMax, quota.RunsMax, api.RunOutputSizeMax, api.RunWhySizeMax,
			api.ExpressionSizeMax, api.ZoneSizeMax, api.SlotsKept)
		fmt.Fprintln(w, "tokens:", gapsMax, uint64(floorMax), uint64(tokensPerSession), uint64(tokensPerGrant))
		fmt.Fprintln(w, "work:", auditSteps, auditSearchSteps, auditScanMax, cyclesKept,
			disconnectedWaitsMax, yieldingMax)
		fmt.Fprintf(w, "time: %d\n", []api.Duration{
			auditPeriod, DisconnectGrace, YieldMax, api.JobIntervalMax, api.TickSkewMax, keyspace.LeaseGrace,
		})
		fmt.Fprintln(w, "traces:", tracesMax, int64(traceTime), tracesPerStep)
		fmt.Fprintf(w, "steps: %+v\n", nodeSteps)
		fmt.Fprintln(w, "bytes:", api.NameSizeMax, api.ChannelSizeMax, api.OwnerSizeMax, api.ValueSizeMax,
			api.StoredSizeMax, api.LabelSizeMax,
			api.IdentitySizeMax, api.EntrySizeMax, api.KeyspaceSizeMax, recordSizeMax)
		fmt.Fprintln(w, "commands:", CommandsMax, api.SpecsMax, api.WritesMax, api.WithinMax, api.WindowSize,
			freeSlots)
		fmt.Fprintln(w, "state:", api.ReentryMax, api.SessionHoldsMax, api.SessionWaitersMax, api.NameWaitersMax,
			api.OwnerWaitersMax,
			WaitersMax, EventsMax, ReservationsMax, LimitsMax, TombstonesMax)
		fmt.Fprintln(w, "work:", positionVisitsMax, EventsResentMax, ownGrantsMax, deadlockVisitsMax,
			deadlockVisitsShare, forcedMax, api.LinksMax, SweepMax)
		fmt.Fprint(w, "durations:")
		for _, d := range []api.Duration{
			api.Forever, ReservationTime, TombstoneTTL, api.TTLMin, api.TTLMax,
			api.WaitMax, api.MaxHoldMax,
		} {
			fmt.Fprint(w, " ", instant(api.Instant(d)))
		}
		fmt.Fprintln(w)
	})
}
