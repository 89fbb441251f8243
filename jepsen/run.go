package jepsen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/workload"
)

// LoadOptions configure RunLoad. The zero value works.
type LoadOptions struct {
	SearchTime time.Duration     // see Check; 0 means two minutes
	Recorder   *history.Recorder // an empty one, through which the caller can watch; nil means a new one
	OnRecorded func()            // if not nil, is called when the clients have exited, before the check
}

// RunLoad runs a load and checks its history. It is also a violation if one command gets two
// different responses, or if a lock outlives all clients. If ctx ends, RunLoad checks the history
// so far, after waiting up to 15 s for its locks to expire. A run of any size needs the grants
// that Check describes, and is undecided if the service no longer responds at its end.
func RunLoad(ctx context.Context, load *workload.Load, o LoadOptions) *Result {
	record := cmp.Or(o.Recorder, history.NewRecorder())
	began := record.Now()
	err := load.Run(ctx, record)
	length := min(record.Now()-began, int64(load.Time))
	if err == nil {
		err = awaitNoHolders(ctx, load)
	}
	if o.OnRecorded != nil {
		o.OnRecorded()
	}
	r := findViolations(record.History(), cmp.Or(o.SearchTime, 2*time.Minute))
	r.Seed = load.Seed
	r.clients = load.Clients
	r.Began = record.Began()
	silent := errors.Is(err, workload.ErrNoResponse)
	if held, is := errors.AsType[*workload.HeldError](err); is && r.Operations > 0 {
		found, _ := checker.LeftBehind(r.history, []checker.Leftover{{Name: held.Name, Holder: held.Holder}})
		r.Verdict, r.Findings = Violated, append(describe(found), r.Findings...)
		maps.Copy(r.Evidence, evidenceOf(found))
	} else if err != nil && !silent {
		r.Findings = slices.Insert(r.Findings, 0, err.Error())
		if r.Operations > 0 {
			r.Verdict = Violated
		}
	}
	if !silent {
		r.Checked = append(r.Checked, "no lock outlives its clients")
	}
	progress := checker.ProgressOf(r.history)
	progress.End = began + length // calls that hang leave no time in the history
	progress.Silent = silent
	r.requireProgress(progress)
	return r
}

// stoppedWaitMax limits the wait for free locks after a load was stopped. It allows the whole check
// at the usual TTL of a second.
const stoppedWaitMax = 15 * time.Second

// awaitNoHolders also checks a load that ctx has stopped, which is how every trial ends.
func awaitNoHolders(ctx context.Context, load *workload.Load) error {
	if ctx.Err() == nil {
		return load.AwaitNoHolders(ctx)
	}
	ctx, done := context.WithTimeout(context.WithoutCancel(ctx), stoppedWaitMax)
	defer done()
	return load.AwaitNoHolders(ctx)
}

// RunEngine runs applications that use the Go client. It checks their holds, and that their
// fenced resource lost no write. An error means that the resource could not be read. A run of any
// size needs the grants that Check describes.
func RunEngine(ctx context.Context, e *workload.Engine) (*Result, error) {
	began := e.Clock()
	holds, runErr := e.Run(ctx)
	length := min(e.Clock()-began, int64(e.Time))
	progress := checker.Progress{Grants: len(holds), Began: began, End: began + length, TTL: e.TTL}
	tally, err := e.Resource.Tally()
	if err != nil {
		return nil, fmt.Errorf("the resource: %w", err)
	}
	r := engineResult(holds, tally, runErr)
	r.Seed = e.Seed
	if len(holds) > 0 {
		last := slices.MaxFunc(holds, func(a, b history.Hold) int { return cmp.Compare(a.To, b.To) })
		r.Idle = time.Duration(e.Clock() - last.To).Seconds()
		progress.LastUse = last.From // a hold can outlast the service
	}
	r.requireProgress(progress)
	return r, nil
}

func engineResult(holds []history.Hold, tally workload.Tally, runErr error) *Result {
	r := CheckHolds(holds)
	r.CheckResource(tally)
	if runErr != nil {
		r.Verdict = Violated
		r.Findings = append(r.Findings, runErr.Error())
	}
	return r
}

// CheckResource adds the writes to a fenced resource to a result of CheckHolds. A lost write makes
// the verdict Violated.
func (r *Result) CheckResource(tally workload.Tally) {
	r.Checked = append(r.Checked, "the fenced resource loses no write")
	r.Outcomes["write ok"] = tally.Taken
	r.Outcomes["write overtaken"] = tally.Refused
	r.Outcomes["write lost_without_fencing"] = tally.TwinLost()
	if lost := tally.Lost(); lost > 0 {
		r.Verdict = Violated
		r.Findings = append(r.Findings, fmt.Sprintf("the fenced resource lost %d of %d writes", lost, tally.Taken))
	}
}
