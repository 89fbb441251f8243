package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func printJob(b *strings.Builder, j *Job) {
	fmt.Fprintf(b, "job %s", j.Name)
	if j.isMonitored() {
		fmt.Fprintf(b, ", late after %v", time.Duration(j.LateAfter()))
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
		if r.Overlaps > 0 {
			line += fmt.Sprintf(" overlaps %d", r.Overlaps)
		}
		fmt.Fprintln(b, "  "+strings.Join(strings.Fields(line+" "+r.Output), " "))
	}
}

// A jobHost runs jobs in its own session.
type jobHost struct {
	s       *State
	session SessionID
	seq     Seq
	name    string
}

func newJobHost(s *State, identity string) *jobHost {
	h := &jobHost{s: s, name: identity}
	h.session = h.do(Command{Op: OpOpen, Nonce: Nonce{Lo: uint64(s.applied + 1)}, TTL: TTLMax}).Session
	return h
}

func (h *jobHost) do(c Command) Result {
	c.Identity = h.name
	if c.Op.is(bySession) {
		h.seq++
		c.Session, c.Incarnation, c.Seq, c.Mark = h.session, 1, h.seq, h.seq
	}
	return h.s.Apply(h.s.applied+1, 0, &Entry{Commands: []Command{c}})[0].Result
}

func (h *jobHost) start(name string, every Duration, mode Mode) Result {
	return h.do(Command{
		Op: OpAcquire, Specs: []LockSpec{{Name: name, Kind: KindLock, Mode: mode}}, Owner: fmt.Sprint(h.seq),
		Job: &JobReport{Name: name, Every: every},
	})
}

func (h *jobHost) run(name string, every Duration, end RunEnd) {
	h.do(Command{Op: OpRelease, Grant: h.start(name, every, Exclusive).Grant, Job: &JobReport{End: end}})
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

var runOK, runFailed = RunEnd{Result: RunOK, Output: "dropped"}, RunEnd{Result: RunFailed, Code: 1, Output: "no disk"}

// Successes do not push out failures, and failures do not push out the successes that say whether
// the job is due or late.
func TestJobRetention(t *testing.T) {
	h := newJobHost(New(), "web")
	h.run("x", Hour, runOK)
	h.run("x", 0, runOK)
	h.run("x", 0, runOK)
	for range 25 {
		h.run("x", 0, runFailed)
	}
	wantPrinted(t, "oo"+strings.Repeat("f", 17)+"FFF 25", h.results("x"), h.s.job("x").Failures)
	for range 25 {
		h.run("x", 0, runOK)
	}
	wantPrinted(t, "o"+strings.Repeat("f", 17)+"FFF"+strings.Repeat("o", 20)+" 0 not_due", h.results("x"),
		h.s.job("x").Failures, h.start("x", Hour, Exclusive).Status)
}

func TestJobRunningMax(t *testing.T) {
	h := newJobHost(New(), "web")
	for range JobRunningMax + 5 {
		if r := h.start("x", 0, Shared); r.Status != StatusOK {
			t.Fatal(r.Status)
		}
	}
	h.start("x", Hour, Shared)
	wantPrinted(t, fmt.Sprint(JobRunningMax+1, " busy"), len(h.results("x")), h.start("x", Hour, Shared).Status)
}

// A client that invents names loses its own history, and nothing that decides whether a job runs.
func TestJobEviction(t *testing.T) {
	s := New()
	modest, greedy := newJobHost(s, "modest"), newJobHost(s, "greedy")
	modest.run("small", 0, runFailed)
	greedy.run("nightly", Hour, runFailed)
	greedy.run("nightly", Hour, runFailed)
	greedy.run("nightly", Hour, runOK)
	large := RunEnd{Result: RunFailed, Output: strings.Repeat("x", RunOutputSizeMax)}
	const invented = JobBytesMax / RunOutputSizeMax
	for i := range invented {
		greedy.run(fmt.Sprint("build/", i), 0, large)
	}
	if s.jobBytes > JobBytesMax || s.jobBytes < JobBytesMax-2*RunOutputSizeMax || len(snapshot(t, s)) > JobBytesMax {
		t.Errorf("jobs take %d bytes", s.jobBytes)
	}
	wantPrinted(t, "F FFo true F", modest.results("small"), greedy.results("nightly"), s.job("build/0") == nil,
		greedy.results(fmt.Sprint("build/", invented-1)))
	s.jobBytesMax = 0
	modest.run("another", 0, runOK)
	wantPrinted(t, "1 fo not_due <nil>", s.jobs.Len(), greedy.results("nightly"),
		greedy.start("nightly", Hour, Exclusive).Status, s.Check())
}

func TestJobQuota(t *testing.T) {
	s := New()
	greedy, other := newJobHost(s, "greedy"), newJobHost(s, "other")
	r := Result{Status: StatusOK}
	for i := 0; r.Status == StatusOK; i++ {
		r = greedy.do(Command{Op: OpJob, Job: &JobReport{Name: fmt.Sprint(i), Action: JobExpect, Expect: Hour}})
	}
	wantPrinted(t, "1008 true limit ok ok ok", s.jobs.Len(), r.Limit == LimitJobs,
		greedy.start("new", Hour, Exclusive).Status, greedy.start("1", Hour, Exclusive).Status,
		greedy.start("unscheduled", 0, Exclusive).Status, other.start("new", Hour, Exclusive).Status)
}

func TestJobsSurviveRecovery(t *testing.T) {
	old := newJobHost(New(), "web")
	old.run("done", Hour, runOK)
	old.start("running", Hour, Exclusive)
	for i := range 100 { // more than one body
		old.run(fmt.Sprint("failed/", i), 0, RunEnd{Result: RunFailed, Output: strings.Repeat("x", RunOutputSizeMax)})
	}
	h := newJobHost(New(), "web")
	for i, body := range old.s.Inheritance() {
		c := Command{Op: OpRecover, Nonce: Nonce{1, uint64(i)}, Past: &Past{Epoch: 2}, Body: body, MaxHold: Forever}
		wantPrinted(t, "level ok", c.Validate(LevelFirst).Status, h.do(c).Status)
	}
	h.do(Command{Op: OpRecover, Nonce: Nonce{1, h.s.recovery.next}, Past: &Past{Epoch: 2}})
	wantPrinted(t, "102 l F not_due ok <nil>", h.s.jobs.Len(), h.results("running"), h.results("failed/99"),
		h.start("done", Hour, Exclusive).Status, h.start("running", Hour, Exclusive).Status, h.s.Check())
}

func TestJobPages(t *testing.T) {
	h := newJobHost(New(), "web")
	for _, name := range []string{"a", "b/1", "b/2", "b/3", "c"} {
		h.start(name, 0, Exclusive)
	}
	before := h.s.View()
	h.do(Command{Op: OpClose})
	first, more := before.Jobs("b/", "", 2)
	rest, evenMore := before.Jobs("b/", first[1].Name, 2)
	_, found := before.Job("b/")
	wantPrinted(t, "2 true 1 b/3 false running 1 false", len(first), more, len(rest), rest[0].Name, evenMore,
		rest[0].Runs[0].Result, rest[0].LockNow.Holds, found)
}

func TestJobReportValidation(t *testing.T) {
	long := func(n int) string { return strings.Repeat("x", n+1) }
	for name, set := range map[string]func(*Command, *JobReport){
		"no name":           func(_ *Command, j *JobReport) { j.Name = "" },
		"host":              func(_ *Command, j *JobReport) { j.Host = long(LabelSizeMax) },
		"user":              func(_ *Command, j *JobReport) { j.User = long(LabelSizeMax) },
		"why":               func(_ *Command, j *JobReport) { j.Why = long(RunWhySizeMax) },
		"output":            func(_ *Command, j *JobReport) { j.End.Output = long(RunOutputSizeMax) },
		"long interval":     func(_ *Command, j *JobReport) { j.Every = JobIntervalMax + 1 },
		"negative interval": func(_ *Command, j *JobReport) { j.MaxRun = -1 },
		"action":            func(_ *Command, j *JobReport) { j.Action = JobForget },
		"end":               func(_ *Command, j *JobReport) { j.End.Result = RunOK },
		"conversion":        func(c *Command, _ *JobReport) { c.Converts = 1 },
		"for another":       func(c *Command, _ *JobReport) { c.Behalf, c.MaxHold = BehalfNobody, Hour },
		"other op":          func(c *Command, _ *JobReport) { c.Op = OpRenew },
		"no end":            func(c *Command, _ *JobReport) { c.Op = OpRelease },
		"still running":     func(c *Command, j *JobReport) { c.Op, j.End.Result = OpRelease, RunRunning },
		"negative duration": func(c *Command, j *JobReport) { c.Op, j.End = OpRelease, RunEnd{Result: RunOK, Took: -1} },
		"no action":         func(c *Command, _ *JobReport) { c.Op = OpJob },
		"no report":         func(c *Command, _ *JobReport) { c.Op, c.Job = OpJob, nil },
		"success unlocked":  func(c *Command, j *JobReport) { c.Op, j.Action, j.End.Result = OpJob, JobNotStarted, RunOK },
	} {
		c := Command{
			Op: OpAcquire, Session: 1, Incarnation: 1, Seq: 1, Job: &JobReport{Name: "x"},
			Specs: []LockSpec{{Name: "x", Kind: KindLock, Mode: Exclusive}},
		}
		wantPrinted(t, "level true", c.Validate(LevelFirst).Status, c.Validate(LevelSecond).Status == 0)
		set(&c, c.Job)
		if c.Validate(LevelSecond).Status != StatusInvalid {
			t.Errorf("%s: %v", name, c.Validate(LevelSecond).Status)
		}
	}
}

// Each node stamps a retry with its own clock, and it is still the same command.
func TestSumIgnoresClock(t *testing.T) {
	c := Command{Op: OpRelease, Session: 1, Incarnation: 1, Seq: 1, Job: &JobReport{End: runOK}}
	first := Sum(AppendCommand(nil, &c))
	c.Clock = 1 << 60
	stamped := Sum(AppendCommand(nil, &c))
	c.Job.End.Code++
	wantPrinted(t, "true false", stamped == first, Sum(AppendCommand(nil, &c)) == first)
}

// TestScheduledRunsKeepApart lets hosts try, wait, succeed, fail, give up and die at random, with
// little room for history. From the outcomes alone, no scheduled run may start during another, or
// too soon after one that succeeded. A replica that is restored before every entry must agree.
//
//fault:job-runs-twice
func TestScheduledRunsKeepApart(t *testing.T) {
	t.Parallel()
	const every, room = 80 * Second, 2500
	rapid.Check(t, func(t *rapid.T) {
		s, replica := New(), New()
		s.jobBytesMax = room
		seqs, scheduled := map[SessionID]Seq{}, map[Key]bool{}
		var running GrantRef
		var started Instant
		succeeded := Instant(-every)
		for range 1 + pick(t, "entries", 80) {
			c := randomJobCommand(t, s, seqs, every)
			scheduled[c.Key()] = c.Op == OpAcquire && c.Job.Every > 0
			e := &Entry{Now: s.now.Add(Duration(pick(t, "seconds", 12)) * Second), Commands: []Command{c}}
			e.Commands[0].Clock = WallTime(e.Now)
			replica = restored(t, replica)
			replica.jobBytesMax = room
			replica.Apply(s.applied+1, 0, e)
			for _, o := range s.Apply(s.applied+1, 0, e) {
				switch r := o.Result; {
				case r.Status != StatusOK:
				case o.Kind == OutcomeResponse && c.Op == OpRelease && r.Grant == running.Grant && c.Job.End.Result == RunOK:
					succeeded = started
				case o.Kind != OutcomeEnded && scheduled[o.Key]:
					if s.grant(running.Session, running.Grant) != nil || s.now.Sub(succeeded) < every*7/8 {
						t.Fatalf("a run starts at %v; the last success started at %v", s.now, succeeded)
					}
					running, started = GrantRef{Session: o.Key.Session, Grant: r.Grant}, s.now
				}
			}
			if err := s.Check(); err != nil || !bytes.Equal(snapshot(t, s), snapshot(t, replica)) {
				t.Fatalf("the replica differs, or: %v", err)
			}
		}
	})
}

func randomJobCommand(t *rapid.T, s *State, seqs map[SessionID]Seq, every Duration) Command {
	id := s.lastSession - SessionID(pick(t, "session", 3))
	if s.session(id) == nil || id == ReservedSession {
		return Command{Op: OpOpen, Nonce: Nonce{Lo: uint64(s.applied + 1)}, TTL: 60 * Second, Identity: fmt.Sprint(id % 2)}
	}
	seqs[id]++
	c := Command{Session: id, Incarnation: 1, Seq: seqs[id]}
	switch g, choice := s.firstGrant(id), pick(t, "command", 8); {
	case g != nil && choice < 5:
		c.Op, c.Grant, c.Job = OpRelease, g.id, &JobReport{End: []RunEnd{runOK, runFailed}[choice%2]}
	case choice == 5 && c.Seq > 1:
		c.Op, c.Target = OpAbandon, c.Seq-1
	default:
		c.Op, c.Owner, c.Job = OpAcquire, fmt.Sprint(c.Seq), &JobReport{Name: "nightly", Every: every}
		c.Specs = []LockSpec{{Name: fmt.Sprint(pick(t, "lock", 2)), Kind: KindLock, Mode: Mode(1 + pick(t, "mode", 2))}}
		c.Wait, c.MinHold = Duration(-pick(t, "waits", 2)), Duration(pick(t, "min hold", 2))*5*Second
		if choice == 7 {
			c.Job = &JobReport{Name: []string{"nightly", "other", "third"}[pick(t, "job", 3)]}
		}
	}
	return c
}
