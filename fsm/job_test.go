package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

func printJob(b *strings.Builder, j *jobs.Job) {
	fmt.Fprintf(b, "job %s", j.Name)
	if j.Schedule.Expression != "" {
		fmt.Fprintf(b, ", %v from %v", j.Schedule, time.Duration(j.FirstSlot))
	}
	if j.Expect > 0 {
		fmt.Fprintf(b, ", late after %v", time.Duration(j.Expect))
	}
	if j.Missed != 0 {
		fmt.Fprintf(b, ", missed %v", time.Duration(j.Missed))
	}
	if _, _, found := j.Alternation(j.Ticked); found {
		b.WriteString(", schedules alternate")
	}
	for _, r := range []api.Refusal{j.Rejected, j.TurnedAway} {
		if r.Count > 0 {
			fmt.Fprintf(b, ", %d refused as %v until %v", r.Count, r.Verdict, time.Duration(r.At))
		}
	}
	if j.Failures > 0 {
		fmt.Fprintf(b, ", %d failures in a row", j.Failures)
	}
	b.WriteByte('\n')
	for _, r := range j.Runs {
		line := fmt.Sprintf("%s %s at %v", r.Result, r.Host, time.Duration(r.Started.Wall))
		if r.Token != 0 {
			line = token(r.Token) + " " + line
		}
		if r.Took > 0 {
			line += fmt.Sprintf(" took %v", time.Duration(r.Took))
		}
		if r.Slot.At != 0 {
			line += fmt.Sprintf(" for %v", time.Duration(r.Slot.At))
		}
		fmt.Fprintln(b, "  "+strings.Join(strings.Fields(line+" "+r.Output), " "))
	}
}

// tickOf returns a resolved tick of an interval, or nil if that is 0. Its slots are a nanosecond
// after the interval's multiples, because 0 means none.
func tickOf(every api.Duration, now api.Instant) *api.Tick {
	if every == 0 {
		return nil
	}
	at := api.WallTime(now - now%api.Instant(every) + 1)
	next := at + api.WallTime(every)
	return &api.Tick{
		Schedule: api.Schedule{Expression: "interval", TZ: "UTC"}, At: api.WallTime(now),
		Slot: api.Slot{At: at, Deadline: next, Next: next},
	}
}

// A jobHost runs jobs in its own session.
type jobHost struct {
	s       *State
	session api.SessionID
	seq     api.Seq
	name    string
}

func newJobHost(s *State, identity string) *jobHost {
	h := &jobHost{s: s, name: identity}
	h.session = h.do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(s.applied + 1)}, TTL: api.TTLMax}).Session
	return h
}

func (h *jobHost) do(c api.Command) api.Result {
	c.Identity = h.name
	if c.Op.BySession() {
		h.seq++
		c.Session = h.session
		c.Seq = h.seq
		c.Mark = h.seq
	}
	return h.s.Apply(h.s.applied+1, 0, &Entry{Commands: []api.Command{c}})[0].Result
}

func (h *jobHost) start(name string, every api.Duration, mode api.Mode) api.Result {
	return h.do(api.Command{
		Op: api.OpAcquire, Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: mode}}, Owner: fmt.Sprint(h.seq),
		Job: &api.JobReport{Name: name, Tick: tickOf(every, 0)},
	})
}

func (h *jobHost) run(name string, every api.Duration, end api.RunEnd) {
	h.do(api.Command{Op: api.OpRelease, Grant: h.start(name, every, api.Exclusive).Grant, Job: &api.JobReport{End: end}})
}

// results returns a letter for each of a job's runs: upper case if it has output.
func (h *jobHost) results(name string) (text string) {
	for _, r := range h.s.job(name).Runs {
		letter := r.Result.String()[:1]
		if r.Output != "" {
			letter = strings.ToUpper(letter)
		}
		text += letter
	}
	return text
}

var runOK, runFailed = api.RunEnd{Result: api.RunOK, Output: "dropped"}, api.RunEnd{
	Result: api.RunFailed, Code: 1, Output: "no disk",
}

// A clock that was ahead has left only failures, of slots that are still to come. They must not
// keep the job from counting the attempts of the current one.
//
//fault:slot-forgets-itself
func TestAttemptsCountBelowFutureSlots(t *testing.T) {
	h := newJobHost(New(), "web")
	tick := func(at api.Duration) api.Result {
		tick := tickOf(api.Hour, api.Instant(at))
		tick.Attempts = 1
		return h.do(api.Command{
			Op: api.OpAcquire, Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
			Owner: "o", Clock: tick.At, Job: &api.JobReport{Name: "x", Tick: tick},
		})
	}
	fail := func(at api.Duration) {
		released := h.do(api.Command{Op: api.OpRelease, Grant: tick(at).Grant, Job: &api.JobReport{End: runFailed}})
		wantPrinted(t, "ok", released.Status)
	}
	for i := range api.Duration(api.SlotsKept) {
		fail((100 + i) * api.Hour)
	}
	for _, at := range []api.Duration{api.Hour, 2 * api.Hour} {
		fail(at)
		again := tick(at)
		refusal, _ := again.Tick()
		wantPrinted(t, "exhausted", refusal.Verdict)
	}
}

// Successes do not push out failures, and failures do not push out the successes that say whether
// the job is due or late.
func TestJobRetention(t *testing.T) {
	h := newJobHost(New(), "web")
	h.run("x", api.Hour, runOK)
	h.run("x", 0, runOK)
	h.run("x", 0, runOK)
	for range 25 {
		h.run("x", 0, runFailed)
	}
	wantPrinted(t, "o"+strings.Repeat("f", 17)+"FFF 25", h.results("x"), h.s.job("x").Failures)
	for range 25 {
		h.run("x", 0, runOK)
	}
	wantPrinted(t, strings.Repeat("f", 17)+"FFF"+strings.Repeat("o", 20)+" 0 not_due", h.results("x"),
		h.s.job("x").Failures, h.start("x", api.Hour, api.Exclusive).Status)
}

func TestJobRunningMax(t *testing.T) {
	h := newJobHost(New(), "web")
	for range jobs.RunningMax + 5 {
		if r := h.start("x", 0, api.Shared); r.Status != api.StatusOK {
			t.Fatalf("got %v; want %v", r.Status, api.StatusOK)
		}
	}
	h.start("x", api.Hour, api.Shared)
	wantPrinted(t, fmt.Sprint(jobs.RunningMax+1, " not_due"), len(h.results("x")),
		h.start("x", api.Hour, api.Shared).Status)
}

func TestJobQuota(t *testing.T) {
	s := New()
	greedy, other := newJobHost(s, "greedy"), newJobHost(s, "other")
	r := api.Result{Status: api.StatusOK}
	for i := 0; r.Status == api.StatusOK; i++ {
		r = greedy.do(api.Command{
			Op: api.OpJob, Job: &api.JobReport{Name: fmt.Sprint(i), Action: api.JobExpect, Expect: api.Hour},
		})
	}
	wantPrinted(t, "1008 true limit ok ok ok", s.jobs.Len(), r.Limit == api.LimitJobs,
		greedy.start("new", api.Hour, api.Exclusive).Status, greedy.start("1", api.Hour, api.Exclusive).Status,
		greedy.start("unscheduled", 0, api.Exclusive).Status, other.start("new", api.Hour, api.Exclusive).Status)
}

func TestJobsSurviveRecovery(t *testing.T) {
	old := newJobHost(New(), "web")
	old.run("done", api.Hour, runOK)
	old.start("running", api.Hour, api.Exclusive)
	for i := range 100 { // more than one body
		old.run(fmt.Sprint("failed/", i), 0, api.RunEnd{
			Result: api.RunFailed, Output: strings.Repeat("x", api.RunOutputSizeMax),
		})
	}
	h := newJobHost(New(), "web")
	for i, body := range old.s.Inheritance() {
		c := api.Command{
			Op: api.OpRecover, Nonce: api.Nonce{Hi: 1, Lo: uint64(i)}, Floor: 1 << 49, Body: body,
			MaxHold: api.Forever,
		}
		wantPrinted(t, "ok", h.do(c).Status)
	}
	h.do(api.Command{Op: api.OpRecover, Nonce: api.Nonce{Hi: 1, Lo: h.s.recovery.next}, Floor: 1 << 49})
	wantPrinted(t, "102 l F not_due ok <nil>", h.s.jobs.Len(), h.results("running"), h.results("failed/99"),
		h.start("done", api.Hour, api.Exclusive).Status, h.start("running", api.Hour, api.Exclusive).Status, h.s.Check())
}

func TestJobPages(t *testing.T) {
	h := newJobHost(New(), "web")
	for _, name := range []string{"a", "b/1", "b/2", "b/3", "c"} {
		h.start(name, 0, api.Exclusive)
	}
	before := h.s.View()
	h.do(api.Command{Op: api.OpClose})
	first, more := before.Jobs("b/", "", 2)
	rest, evenMore := before.Jobs("b/", first[1].Name, 2)
	_, found := before.Job("b/")
	wantPrinted(t, "2 true 1 b/3 false running 1 false", len(first), more, len(rest), rest[0].Name, evenMore,
		rest[0].Runs[0].Result, rest[0].LockNow.Holds, found)
}

func TestJobReportValidation(t *testing.T) {
	long := func(n int) string { return strings.Repeat("x", n+1) }
	for name, set := range map[string]func(*api.Command, *api.JobReport){
		"no name":           func(_ *api.Command, j *api.JobReport) { j.Name = "" },
		"host":              func(_ *api.Command, j *api.JobReport) { j.Host = long(api.LabelSizeMax) },
		"user":              func(_ *api.Command, j *api.JobReport) { j.Who = long(api.LabelSizeMax) },
		"why":               func(_ *api.Command, j *api.JobReport) { j.Why = long(api.RunWhySizeMax) },
		"output":            func(_ *api.Command, j *api.JobReport) { j.End.Output = long(api.RunOutputSizeMax) },
		"empty schedule":    func(_ *api.Command, j *api.JobReport) { j.Tick = new(api.Tick) },
		"negative interval": func(_ *api.Command, j *api.JobReport) { j.MaxRun = -1 },
		"action":            func(_ *api.Command, j *api.JobReport) { j.Action = api.JobForget },
		"end":               func(_ *api.Command, j *api.JobReport) { j.End.Result = api.RunOK },
		"conversion":        func(c *api.Command, _ *api.JobReport) { c.Converts = 1 },
		"for another":       func(c *api.Command, _ *api.JobReport) { c.Behalf, c.MaxHold = api.BehalfNobody, api.Hour },
		"other op":          func(c *api.Command, _ *api.JobReport) { c.Op = api.OpRenew },
		"no end":            func(c *api.Command, _ *api.JobReport) { c.Op = api.OpRelease },
		"still running":     func(c *api.Command, j *api.JobReport) { c.Op, j.End.Result = api.OpRelease, api.RunRunning },
		"negative duration": func(c *api.Command, j *api.JobReport) {
			c.Op, j.End = api.OpRelease, api.RunEnd{Result: api.RunOK, Took: -1}
		},
		"no action": func(c *api.Command, _ *api.JobReport) { c.Op = api.OpJob },
		"no report": func(c *api.Command, _ *api.JobReport) { c.Op, c.Job = api.OpJob, nil },
		"success unlocked": func(c *api.Command, j *api.JobReport) {
			c.Op = api.OpJob
			j.Action = api.JobNotStarted
			j.End.Result = api.RunOK
		},
	} {
		c := api.Command{
			Op: api.OpAcquire, Session: 1, Seq: 1, Job: &api.JobReport{Name: "x"},
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		}
		wantPrinted(t, "true", c.Validate(api.LevelLatest).Status == 0)
		set(&c, c.Job)
		if c.Validate(api.LevelLatest).Status != api.StatusInvalid {
			t.Errorf("%s: got %v; want %v", name, c.Validate(api.LevelLatest).Status, api.StatusInvalid)
		}
	}
}

// Each node stamps a retry with its own clock, and it is still the same command.
func TestSumIgnoresClock(t *testing.T) {
	c := api.Command{Op: api.OpRelease, Session: 1, Seq: 1, Job: &api.JobReport{End: runOK}}
	first := api.Sum(api.AppendCommand(nil, &c))
	c.Clock = 1 << 60
	stamped := api.Sum(api.AppendCommand(nil, &c))
	c.Job.End.Code++
	wantPrinted(t, "true false", stamped == first, api.Sum(api.AppendCommand(nil, &c)) == first)
}

// TestScheduledRunsKeepApart lets hosts try, wait, succeed, fail, give up and die at random, with
// little room for history. From the outcomes alone, no scheduled run may start during another, or
// for a slot that has succeeded. A replica that is restored before every entry must agree.
//
//fault:job-runs-twice
func TestScheduledRunsKeepApart(t *testing.T) {
	t.Parallel()
	const every, room = 80 * api.Second, 2500
	rapid.Check(t, func(t *rapid.T) {
		s, replica := New(), New()
		s.jobTable.BytesMax = room
		seqs, scheduled := map[api.SessionID]api.Seq{}, map[api.Key]api.WallTime{}
		var running api.GrantRef
		var started, succeeded api.WallTime // slots
		for range 1 + pick(t, "entries", 80) {
			c := randomJobCommand(t, s, seqs, every)
			if c.Op == api.OpAcquire && c.Job.Tick != nil {
				scheduled[c.Key()] = c.Job.Tick.Slot.At
			}
			e := &Entry{Now: s.now.Add(api.Duration(pick(t, "seconds", 12)) * api.Second), Commands: []api.Command{c}}
			e.Commands[0].Clock = api.WallTime(e.Now)
			replica = restored(t, replica)
			replica.jobTable.BytesMax = room
			replica.Apply(s.applied+1, 0, e)
			for _, o := range s.Apply(s.applied+1, 0, e) {
				switch r := o.Result; {
				case r.Status != api.StatusOK:
				case o.Kind == api.OutcomeResponse && c.Op == api.OpRelease && r.Grant == running.Grant &&
					c.Job.End.Result == api.RunOK:
					succeeded = started
				case o.Kind != api.OutcomeEnded && scheduled[o.Key] > 0:
					if s.grant(running.Session, running.Grant) != nil || scheduled[o.Key] <= succeeded {
						t.Fatalf("a run starts at %v; the last success was for %v", s.now, succeeded)
					}
					running, started = api.GrantRef{Session: o.Key.Session, Grant: r.Grant}, scheduled[o.Key]
				}
			}
			if err := s.Check(); err != nil || !bytes.Equal(snapshot(t, s), snapshot(t, replica)) {
				t.Fatalf("the replica differs, or: %v", err)
			}
		}
	})
}

func randomJobCommand(t *rapid.T, s *State, seqs map[api.SessionID]api.Seq, every api.Duration) api.Command {
	id := s.lastSession - api.SessionID(pick(t, "session", 3))
	if s.session(id) == nil || id == api.ReservedSession {
		return api.Command{
			Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(s.applied + 1)}, TTL: 60 * api.Second, Identity: fmt.Sprint(id % 2),
		}
	}
	seqs[id]++
	c := api.Command{Session: id, Seq: seqs[id]}
	switch g, choice := s.firstGrant(id), pick(t, "command", 8); {
	case g != nil && choice < 5:
		c.Op = api.OpRelease
		c.Grant = g.id
		c.Job = &api.JobReport{End: []api.RunEnd{runOK, runFailed}[choice%2]}
	case choice == 5 && c.Seq > 1:
		c.Op, c.Target = api.OpAbandon, c.Seq-1
	default:
		c.Op = api.OpAcquire
		c.Owner = fmt.Sprint(c.Seq)
		c.Job = &api.JobReport{Name: "nightly", Tick: tickOf(every, s.now)}
		c.Specs = []api.LockSpec{
			{Name: fmt.Sprint(pick(t, "lock", 2)), Kind: api.KindLock, Mode: api.Mode(1 + pick(t, "mode", 2))},
		}
		c.Wait, c.MinHold = api.Duration(-pick(t, "waits", 2)), api.Duration(pick(t, "min hold", 2))*5*api.Second
		if choice == 7 {
			c.Job = &api.JobReport{Name: []string{"nightly", "other", "third"}[pick(t, "job", 3)]}
		}
	}
	return c
}

// A slotWitness knows from commands and outcomes alone who is taking care of each slot.
type slotWitness struct {
	slots     map[api.Key]api.WallTime // of every tick
	waiting   map[api.Key]bool         // ticks in a queue
	running   map[api.GrantRef]api.Key // the ticks of granted runs
	starts    map[api.WallTime]int     // without abandoned grants
	detached  map[api.SessionID]bool
	succeeded api.WallTime
}

// isInGoodHands reports whether a slot has succeeded, or a connected client runs it or waits to.
func (w *slotWitness) isInGoodHands(s *State, slot api.WallTime) bool {
	for ref, tick := range w.running {
		if w.slots[tick] >= slot && !w.detached[ref.Session] && s.grant(ref.Session, ref.Grant) != nil {
			return true
		}
	}
	for tick := range w.waiting {
		if w.slots[tick] == slot && !w.detached[tick.Session] && s.session(tick.Session) != nil {
			return true
		}
	}
	return slot <= w.succeeded
}

// command notes what a command will do before its outcomes are known.
func (w *slotWitness) command(s *State, c *api.Command) {
	switch c.Op {
	case api.OpAcquire:
		if t := c.Job.Tick; t != nil {
			w.slots[c.Key()] = t.Slot.At
		}
	case api.OpAttach:
		w.detached[c.Session] = false
	case api.OpDisconnect:
		w.detached[c.For] = true
	case api.OpRelease:
		if tick, is := w.running[api.GrantRef{Session: c.Session, Grant: c.Grant}]; is && c.Job.End.Result == api.RunOK {
			w.succeeded = max(w.succeeded, w.slots[tick])
		}
	case api.OpAbandon:
		target := (&api.Command{Op: api.OpAcquire, Session: c.Session, Seq: c.Target}).Key()
		delete(w.waiting, target)
		for ref, tick := range w.running {
			if tick == target && s.grant(ref.Session, ref.Grant) != nil {
				w.starts[w.slots[tick]]--
			}
		}
	default:
	}
}

// TestTicksSucceedOnlyInGoodHands lets hosts tick, fail, give up and lose their connections at
// random. No tick may be told that there is nothing to do unless that is so, and no slot may start
// more often than its ticks allow.
//
//fault:dead-run-claims-slot
//fault:job-exceeds-attempts
func TestTicksSucceedOnlyInGoodHands(t *testing.T) {
	t.Parallel()
	const every, attempts = 80 * api.Second, 2
	rapid.Check(t, func(t *rapid.T) {
		s, seqs := New(), map[api.SessionID]api.Seq{}
		w := &slotWitness{
			slots: map[api.Key]api.WallTime{}, waiting: map[api.Key]bool{}, running: map[api.GrantRef]api.Key{},
			starts: map[api.WallTime]int{}, detached: map[api.SessionID]bool{},
		}
		apply := func(now api.Instant, commands ...api.Command) {
			for _, o := range s.Apply(s.applied+1, 0, &Entry{Now: now, Commands: commands}) {
				w.outcome(t, s, &o, attempts)
			}
		}
		for range 1 + pick(t, "entries", 120) {
			apply(s.now.Add(api.Duration(pick(t, "seconds", 6)) * api.Second))
			c := randomConnectionCommand(t, s)
			if c.Op == 0 {
				c = randomJobCommand(t, s, seqs, every)
			}
			if c.Op == api.OpAcquire && c.Job.Tick != nil {
				c.Job.Tick.Attempts = attempts
			}
			c.Clock = api.WallTime(s.now)
			w.command(s, &c)
			apply(s.now, c)
		}
		if err := s.Check(); err != nil || !bytes.Equal(snapshot(t, s), snapshot(t, restored(t, s))) {
			t.Fatalf("the restored state differs, or: %v", err)
		}
	})
}

func (w *slotWitness) outcome(t *rapid.T, s *State, o *api.Outcome, attempts int) {
	r := &o.Result
	slot, isTick := w.slots[o.Key]
	switch {
	case !isTick || o.Kind != api.OutcomeResponse && o.Kind != api.OutcomeGranted:
	case o.Kind == api.OutcomeGranted && !w.waiting[o.Key]: // an attach has resent it
	case r.Status == api.StatusQueued:
		w.waiting[o.Key] = true
	case r.Status == api.StatusOK:
		delete(w.waiting, o.Key)
		w.running[api.GrantRef{Session: o.Key.Session, Grant: r.Grant}] = o.Key
		w.starts[slot]++
		if w.starts[slot] > attempts {
			t.Fatalf("slot %d has started %d times, want at most %d", slot, w.starts[slot], attempts)
		}
	default:
		delete(w.waiting, o.Key)
		// An event can precede a later change in its entry, so only responses are compared.
		if r.Status == api.StatusNotDue && o.Kind == api.OutcomeResponse && !w.isInGoodHands(s, slot) {
			t.Fatalf("a tick for slot %d is not due, although nothing takes care of it", slot)
		}
	}
}

// randomConnectionCommand attaches or disconnects a session, or returns the zero command.
func randomConnectionCommand(t *rapid.T, s *State) api.Command {
	ss := s.session(s.lastSession - api.SessionID(pick(t, "connection", 8)))
	nonce := api.Nonce{Hi: 1, Lo: uint64(s.applied + 1)}
	switch {
	case ss == nil || ss.id == api.ReservedSession:
		return api.Command{}
	case ss.attachment == 0:
		return api.Command{Op: api.OpAttach, Nonce: nonce, Session: ss.id, Seq: api.Seq(s.applied + 1)}
	}
	return api.Command{Op: api.OpDisconnect, Nonce: nonce, For: ss.id, Proof: ss.attachment}
}

// smallHistory is room for about twenty jobs with one run each.
const smallHistory = 20_000

// A client that invents names loses its own history, and nothing that decides whether a job runs.
func TestJobEviction(t *testing.T) {
	s := New()
	modest, greedy := newJobHost(s, "modest"), newJobHost(s, "greedy")
	modest.run("small", 0, runFailed)
	modest.run("fine", 0, runOK)
	greedy.run("nightly", api.Hour, runFailed)
	greedy.run("nightly", api.Hour, runFailed)
	greedy.run("nightly", api.Hour, runOK)
	large := api.RunEnd{Result: api.RunFailed, Output: strings.Repeat("x", api.RunOutputSizeMax)}
	const invented = jobs.BytesMax / 750 // a job takes more bytes than that
	for i := range invented {
		greedy.run(fmt.Sprint("build/", i), 0, large)
	}
	require.NoError(t, s.Check())
	require.Greater(t, s.jobTable.Bytes(), jobs.BytesMax-2*api.RunOutputSizeMax)
	require.Less(t, len(snapshot(t, s)), jobs.BytesMax)
	wantPrinted(t, "F o true F", modest.results("small"), modest.results("fine"), s.job("build/0") == nil,
		greedy.results(fmt.Sprint("build/", invented-1)))
	s.jobTable.BytesMax = 0
	modest.run("another", 0, runOK)
	wantPrinted(t, "1 fo not_due <nil>", s.jobs.Len(), greedy.results("nightly"),
		greedy.start("nightly", api.Hour, api.Exclusive).Status, s.Check())
}

func TestSuccessesEvictNoAlarm(t *testing.T) {
	for _, c := range []struct {
		by       string
		identity func(int) string
		want     string
	}{
		{"the same identity", func(int) string { return "web" }, "FF"},
		{"many smaller identities", func(i int) string { return fmt.Sprint(i) }, "f"},
	} {
		s := New()
		s.jobTable.BytesMax = smallHistory
		h := newJobHost(s, "web")
		for range 2 {
			h.run("import", 0, runFailed)
			h.run("sync", 0, runFailed)
		}
		for i := range 100 {
			newJobHost(s, c.identity(i)).run(fmt.Sprint("once/", i), 0, runOK)
		}
		require.NotNil(t, s.job("import"), c.by)
		require.Equal(t, c.want, h.results("import"), c.by)
		require.NoError(t, s.Check())
	}
}

func TestEvictionKeepsRunningRuns(t *testing.T) {
	for _, expect := range []api.Duration{0, api.Hour} {
		h := newJobHost(New(), "web")
		h.s.jobTable.BytesMax = 0
		h.do(api.Command{Op: api.OpJob, Job: &api.JobReport{Name: "x", Action: api.JobExpect, Expect: expect}})
		first := h.start("x", 0, api.Shared)
		h.start("x", 0, api.Shared)
		h.do(api.Command{Op: api.OpRelease, Grant: first.Grant, Job: &api.JobReport{End: runFailed}})
		require.NotNil(t, h.s.job("x"))
		require.Equal(t, "fr", h.results("x"))
		require.NoError(t, restored(t, h.s).Check())
	}
}

// A stop that has left a slot undone is an alarm too.
func TestEvictionKeepsTheLatestStop(t *testing.T) {
	h := newJobHost(New(), "web")
	h.s.jobTable.BytesMax = 0
	h.run("x", api.Hour, api.RunEnd{Result: api.RunStopped})
	require.Equal(t, "s", h.results("x"))
}

func TestRunningRunsAreBounded(t *testing.T) {
	s := New()
	greedy, modest := newJobHost(s, "greedy"), newJobHost(s, "modest")
	allowed := quota.Share(0, quota.RunsMax)
	for i := range allowed + 1 {
		require.Equal(t, api.StatusOK, greedy.start(fmt.Sprint(i), 0, api.Exclusive).Status)
	}
	require.Equal(t, allowed, s.jobs.Len())
	greedy.start("nightly", api.Hour, api.Exclusive)
	modest.start("small", 0, api.Exclusive)
	wantPrinted(t, "r r <nil>", greedy.results("nightly"), modest.results("small"), s.Check())
}

// A deadline makes room for a run beyond the quota, but only while the job has it.
func TestBriefDeadlinesDoNotEvadeTheQuota(t *testing.T) {
	s := New()
	greedy, modest := newJobHost(s, "greedy"), newJobHost(s, "modest")
	for i := range quota.RunsMax {
		name := fmt.Sprint(i)
		greedy.do(api.Command{Op: api.OpJob, Job: &api.JobReport{Name: name, Action: api.JobExpect, Expect: api.Hour}})
		require.Equal(t, api.StatusOK, greedy.start(name, 0, api.Exclusive).Status)
		greedy.do(api.Command{Op: api.OpJob, Job: &api.JobReport{Name: name, Action: api.JobExpect}})
	}
	modest.run("import", 0, runFailed)
	require.NotNil(t, s.job("import"), "another client's failure is recorded")
	require.Equal(t, quota.Share(0, quota.RunsMax), s.quotas.Total(quota.Runs))
	require.NoError(t, s.Check())
	require.NoError(t, restored(t, s).Check())
}
