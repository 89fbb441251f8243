// Package jobs reads jobs for a node's protocols, metrics and diagnostics. It shows a client only
// what it has the right to read.
package jobs

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
)

// A job becomes late without a log entry, so no index has the jobs that need attention: finding
// them takes a scan of all jobs, of which there can be ten thousand. All clients therefore
// share one scan, which is reused for longer the more it cost. That keeps scans to a few percent of
// a CPU, however often clients ask.
const (
	// scanReusePerItem is how long a scan is reused for each job and run in it. Their bound in
	// bytes makes that at most about two seconds, and schedules add up to ten.
	scanReusePerItem = 50 * time.Microsecond
	// itemsPerSchedule is the cost of evaluating a schedule.
	itemsPerSchedule = 100
	// scanReuseMin exempts scans that are as cheap as a page of locks. They are never reused.
	scanReuseMin = 100 * time.Millisecond
)

// A jobScan is every judged job in this node's own state. It is immutable.
type jobScan struct {
	trouble, others []scannedJob      // by name
	gauges          map[string]Gauges // of the jobs that have a deadline or a problem
	problems        Problems
	expires         time.Time
}

type scannedJob struct {
	api.JobView
	at api.Stamp // when it was read
}

// A Reader reads a backend's jobs. All methods are safe for concurrent use.
type Reader struct {
	backend backend.Backend

	mu   sync.Mutex // guards the field below; held during a scan, so that clients share it
	last *jobScan   // nil unless it is worth reusing
}

// NewReader returns a reader for b, which the caller still owns.
func NewReader(b backend.Backend) *Reader { return &Reader{backend: b} }

func (r *Reader) scan(ctx context.Context) (*jobScan, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last := r.last; last != nil && time.Now().Before(last.expires) {
		return last, nil
	}
	r.last = nil
	scan, items := &jobScan{gauges: make(map[string]Gauges)}, 0
	q := backend.Query{Jobs: true, Stale: true, Limit: backend.PageMax}
	for more := true; more; {
		page, err := r.backend.Inspect(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, v := range page.Jobs {
			scan.add(scannedJob{v, api.Stamp{Wall: page.Clock, At: page.At}})
			q.After, items = v.Name, items+1+len(v.Runs)
			if v.Schedule.Expression != "" {
				items += itemsPerSchedule
			}
		}
		more = page.More
	}
	if reuse := time.Duration(items) * scanReusePerItem; reuse >= scanReuseMin {
		scan.expires, r.last = time.Now().Add(reuse), scan
	}
	return scan, nil
}

func (scan *jobScan) add(v scannedJob) {
	j := jobview.FromView(v.JobView, v.at, false)
	if !j.Judged { // a service or a deployment, which lockd jobs does not count either
		return
	}
	if j.NeedsAttention {
		scan.trouble = append(scan.trouble, v)
	} else {
		scan.others = append(scan.others, v)
	}
	scan.problems.add(j)
	if j.Deadline.IsZero() && j.Problem == "" {
		return
	}
	g := Gauges{
		Deadline: cmp.Or(j.Deadline, backend.TimeOf(v.Since.Wall)), // its only schedule was rejected
		Failures: j.Failures, Running: jobview.Running(&j) != nil, Hung: j.State == job.StateHung,
		Misconfigured: j.Problem != "",
	}
	if j.LastSuccess != nil {
		g.LastSuccess = j.LastSuccess.Ended
	}
	scan.gauges[j.Name] = g
}
