//go:build external && linux

package runtimes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
)

const (
	step   = 5 * time.Minute // every expression and clock change is a multiple
	linger = time.Hour       // how long an alarm can outlast the next success
)

// wholeRange matches a minute or hour that makes a schedule periodic. docs/reference/jobs.md
// promises that a periodic job runs again in a repeated hour, if its scheduler fires.
var wholeRange = regexp.MustCompile(`^(\*|0-23)(/\d+)?$`)

// A year is one job under one scheduler, on two replicas.
type year struct {
	t          *testing.T
	schedule   api.Schedule
	host, node *time.Location
	changes    []time.Time // of either clock
	periodic   bool        // see wholeRange
	// hostIsWrong means that the host changes its clock when the zone, as the node knows, does not.
	// On those days it is an hour off, and the node rightly judges its runs by the real time.
	hostIsWrong bool

	state      *fsm.State
	seq        api.Seq
	now        time.Time
	recent     []time.Time // the last runs
	runs, lost int

	// The run that is due, and that the scheduler has not started.
	pending  bool
	required bool      // the scheduler does not lack it by design
	lateTill time.Time // it starts the run by then, or has lost it

	unreported bool      // a lost run has raised no alarm yet
	behind     bool      // no run has succeeded since a lost one
	trueTill   time.Time // the end of the last true alarm
}

func newYear(t *testing.T, s api.Schedule, host *time.Location) *year {
	node, err := time.LoadLocation(s.TZ)
	require.NoError(t, err)
	fields := strings.Fields(s.Expression)
	return &year{
		t: t, schedule: s, host: host, node: node, state: fsm.New(),
		changes:  slices.Concat(changesOf(host), changesOf(node)),
		periodic: len(fields) == 5 && slices.ContainsFunc(fields[:2], wholeRange.MatchString),
	}
}

func (y *year) errorf(format string, args ...any) {
	y.t.Errorf("%q, node %v, %v: %s", y.schedule.Expression, y.node, y.now.In(y.host), fmt.Sprintf(format, args...))
}

// run walks through the year. meant are the scheduler's firings in UTC, and so the clock readings
// that the expression means to it.
func (y *year) run(meant, fired []firing) {
	isMeant := map[int64]bool{}
	for _, f := range meant {
		isMeant[reading(f).Unix()] = true
	}
	// Far from UTC, the year's first and last hours have readings that meant lacks.
	begin, end := time.Unix(yearBegins, 0).Add(day).Truncate(step), time.Unix(yearEnds, 0).Add(-day)
	y.now = begin.Add(time.Minute).In(y.host)
	declared := y.apply(api.Command{Op: api.OpJob, Session: y.open(), Job: y.report(api.JobDeclare)})
	require.Equal(y.t, api.StatusOK, declared.Status, "%v: got %+v; want OK", y.schedule, declared)
	highest := reading(begin.In(y.host))
	fired = slices.DeleteFunc(slices.Clone(fired), func(f firing) bool { return f.Before(begin.Add(step)) })
	for at := begin.Add(step); at.Before(end); at = at.Add(step) {
		shown := reading(at.In(y.host))
		matches, repeated := isMeant[shown.Unix()], !shown.After(highest)
		isFiring := len(fired) > 0 && fired[0].Before(at.Add(step))
		if y.pending && at.After(y.lateTill) {
			y.lose()
		}
		if isFiring || matches || y.behind || y.nearChange(at, 4*time.Hour) {
			y.checkAlarm(at.Add(-time.Second))
		}
		for r := highest.Add(step); r.Before(shown) && !y.pending; r = r.Add(step) {
			if isMeant[r.Unix()] { // skipped: a scheduler can start it now, or when it would have been
				y.pending, y.required, y.lateTill = true, !y.periodic, at.Add(r.Sub(highest)-step)
			}
		}
		if matches && (!repeated || y.periodic) {
			if y.pending && !reading(at.Add(-step).In(y.host)).Before(shown.Add(-step)) {
				y.lose()
			}
			y.pending, y.required, y.lateTill = true, !repeated, at
		}
		if !repeated {
			highest = shown
		}
		for ; len(fired) > 0 && fired[0].Before(at.Add(step)); fired = fired[1:] {
			y.fire(fired[0], matches && repeated)
		}
	}
	require.NoError(y.t, y.state.Check())
}

func (y *year) lose() {
	y.pending = false
	if y.required {
		y.lost++
		y.unreported, y.behind = true, true
	}
}

// fire lets both replicas tick. A firing that is not pending is a second copy of a run, or at a
// time that the expression does not match.
func (y *year) fire(f firing, isCopy bool) {
	runs := y.tick(f) + y.tick(f.Add(3*time.Second))
	switch {
	case y.hostIsWrong && y.nearChange(f, time.Hour) && runs <= 1:
	case y.pending && runs != 1:
		y.errorf("got %d runs; want one", runs)
	case !y.pending && runs > 0 && !y.behind:
		y.errorf("got an additional run (in the repeated hour: %v); want none", isCopy)
	}
	if runs > 0 {
		y.runs++
		y.recent = append(y.recent[max(0, len(y.recent)-2):], f)
		if y.behind {
			y.checkAlarm(y.now)
			y.behind, y.trueTill = false, f.Add(linger)
		}
		if y.unreported && y.pending {
			y.errorf("the scheduler has lost a run; want an alarm before the next one")
		}
		y.unreported = false
	}
	y.pending = false
}

// tick returns 1 if the job ran.
func (y *year) tick(at firing) (runs int) {
	y.now = at
	session := y.open()
	result := y.apply(api.Command{
		Op: api.OpAcquire, Session: session, Wait: api.Forever,
		Specs: []api.LockSpec{{Name: "job", Kind: api.KindLock, Mode: api.Exclusive}},
		Job:   y.report(0),
	})
	if result.Status == api.StatusOK {
		end := &api.JobReport{End: api.RunEnd{Result: api.RunOK}}
		y.apply(api.Command{Op: api.OpRelease, Session: session, Grant: result.Grant, Job: end})
		runs = 1
	}
	y.apply(api.Command{Op: api.OpClose, Session: session})
	return runs
}

func (y *year) open() api.SessionID {
	return y.apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(y.seq) + 1}, TTL: api.TTLMax}).Session
}

func (y *year) report(action api.JobAction) *api.JobReport {
	_, offset := y.now.Zone()
	return &api.JobReport{Name: "job", Action: action, Tick: &api.Tick{
		Schedule: y.schedule, At: api.WallTime(y.now.UnixNano()), Offset: api.Offset{Seconds: int32(offset), Known: true},
	}}
}

func (y *year) apply(c api.Command) api.Result {
	y.seq++
	if c.Session != 0 {
		c.Seq, c.Mark = y.seq, y.seq
	}
	backend.Admit(&c, schedule.Evaluate, backend.HostClock)
	c.Clock = api.WallTime(y.now.UnixNano())
	now := max(y.state.View().Now(), api.Instant(y.now.Sub(time.Unix(yearBegins, 0))))
	return y.state.Apply(y.state.Applied()+1, 0, &fsm.Entry{Now: now, Commands: []api.Command{c}})[0].Result
}

// nearChange reports whether the host's or the node's clock changes within d of at.
func (y *year) nearChange(at time.Time, d time.Duration) bool {
	return slices.ContainsFunc(y.changes, func(change time.Time) bool { return change.Sub(at).Abs() <= d })
}

func changesOf(zone *time.Location) (changes []time.Time) {
	for at := time.Unix(yearBegins, 0).Add(day); ; {
		if _, at = at.In(zone).ZoneBounds(); at.IsZero() || at.Unix() > yearEnds {
			return changes
		}
		changes = append(changes, at)
	}
}

func (y *year) checkAlarm(at time.Time) {
	y.now = at
	view := y.state.View()
	v, _ := view.Job("job")
	if len(y.recent) > 2 && !y.nearChange(at, 2*day) { // the whole row would take most of the time
		trimmed := *v.Job
		trimmed.FirstSlot = max(v.FirstSlot, api.WallTime(y.recent[0].UnixNano()))
		v.Job = &trimmed
	}
	now := api.Stamp{Wall: api.WallTime(at.UnixNano()), At: view.Now()}
	v.Slots, v.TZProblem = schedule.Slots(v.Job, now.Wall)
	shown := jobview.FromView(v, now, false)
	if y.hostIsWrong && y.nearChange(at, day/2) {
		y.unreported, y.behind = false, y.behind || shown.NeedsAttention
		return
	}
	if !shown.NeedsAttention {
		return
	}
	y.unreported = false
	if !y.behind && at.After(y.trueTill) {
		y.errorf("got the alarm %q; want none", jobview.Summary(&shown, y.host))
		y.trueTill = at.Add(day)
	}
}
