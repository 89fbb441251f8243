// Package jobs reads jobs for a node's protocols, metrics and diagnostics. It shows a client only
// what it has the right to read.
package jobs

import (
	"cmp"
	"context"
	"iter"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// A job becomes late without a log entry, so no index has the jobs that need attention: finding
// them takes a scan of all jobs, of which there can be ten thousand. All clients therefore
// share one scan, which is reused for longer the more it cost. That keeps scans to a few percent of
// a CPU, however often clients ask.
const (
	// scanReusePerItem is how long a scan is reused for each job and run in it. fsm.JobBytesMax
	// makes that at most about two seconds, and schedules add up to ten.
	scanReusePerItem = 50 * time.Microsecond
	// itemsPerSchedule is the cost of evaluating a schedule.
	itemsPerSchedule = 100
	// scanReuseMin exempts scans that are as cheap as a page of locks. They are never reused.
	scanReuseMin = 100 * time.Millisecond
)

// A jobScan is every job in this node's own state. It is immutable.
type jobScan struct {
	trouble, others []scannedJob      // by name
	gauges          map[string]Gauges // of the jobs that have a deadline or a problem
	diagnosed       []job.Job         // see Diagnosed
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
	if j.NeedsAttention {
		scan.trouble = append(scan.trouble, v)
	} else {
		scan.others = append(scan.others, v)
	}
	if jobview.IsRefused(&j) || j.ZoneProblem != "" {
		scan.diagnosed = append(scan.diagnosed, j)
	}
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

// Diagnosed returns the jobs whose ticks are refused, or disagree with this node's zone
// database. They are as recent as List, and there are none if List would fail. The caller must not
// modify them, or show them to a client that cannot read their names.
func (r *Reader) Diagnosed(ctx context.Context) []job.Job {
	scan, err := r.scan(ctx)
	if err != nil {
		return nil
	}
	return scan.diagnosed
}

// A Page is a part of a list of jobs.
type Page struct {
	Jobs iter.Seq[job.Job] // without the output of their runs
	// Total and NeedAttention count the whole list.
	Total, NeedAttention int
}

// List lists the jobs with a prefix that a client can read: those that need attention first, and
// otherwise by name. The page skips offset jobs, and has at most limit. It comes from this node's
// own state, and can be a few seconds old if there are thousands of runs. The errors are those of
// Inspect.
func (r *Reader) List(ctx context.Context, who *access.Caller, prefix string, offset, limit int) (Page, error) {
	scan, err := r.scan(ctx)
	if err != nil {
		return Page{}, err
	}
	var page Page
	var chosen []*scannedJob
	choose := func(from []scannedJob) {
		for i := range from {
			if j := &from[i]; strings.HasPrefix(j.Name, prefix) && who.May(access.Read, j.Name) {
				page.Total++
				if page.Total > offset && len(chosen) < limit {
					chosen = append(chosen, j)
				}
			}
		}
	}
	choose(scan.trouble)
	page.NeedAttention = page.Total
	choose(scan.others)
	page.Jobs = func(yield func(job.Job) bool) {
		for _, j := range chosen {
			own := []api.JobView{j.JobView} // a copy, because other clients share the scan
			who.RedactJobs(own)
			if !yield(jobview.FromView(own[0], j.at, false)) {
				return
			}
		}
	}
	return page, nil
}

// Metrics are the metrics of all jobs. The field tags are as in admin.Metrics.
type Metrics struct {
	Total         int `gauge:"lockd_jobs" help:"Jobs that the cluster remembers."`
	NeedAttention int `gauge:"lockd_jobs_needing_attention" help:"Jobs that are hung, late, misconfigured or stopped, or have failed."`
	Hidden        int `gauge:"lockd_jobs_hidden" help:"Jobs with a deadline whose metrics this client lacks the right to read."`

	ByName map[string]Gauges
}

// Gauges are the metrics of one job that has a deadline. Other jobs have none, because clients
// can create far more of them than Prometheus should store.
type Gauges struct {
	LastSuccess   time.Time `gauge:"lockd_job_last_success_timestamp_seconds,name" help:"When the job's last successful run ended; 0 if there was none."`
	Deadline      time.Time `gauge:"lockd_job_deadline_timestamp_seconds,name" help:"When the job is late unless a run succeeds."`
	Failures      int       `gauge:"lockd_job_consecutive_failures,name" help:"Runs that have failed since the last success."`
	Running       bool      `gauge:"lockd_job_running,name" help:"1 if the job is running."`
	Hung          bool      `gauge:"lockd_job_hung,name" help:"1 if a run has outlasted its time limit or, without one, its slot."`
	Misconfigured bool      `gauge:"lockd_job_misconfigured,name" help:"1 if the job's ticks are rejected or disagree, or its slots cannot be judged."`
}

// Metrics returns the metrics that a client can read. They are as recent as List, and zero if
// List would fail.
func (r *Reader) Metrics(ctx context.Context, who *access.Caller) Metrics {
	scan, err := r.scan(ctx)
	if err != nil {
		return Metrics{}
	}
	m := Metrics{
		Total: len(scan.trouble) + len(scan.others), NeedAttention: len(scan.trouble), ByName: make(map[string]Gauges),
	}
	for name, g := range scan.gauges {
		if who.May(access.Read, name) {
			m.ByName[name] = g
		} else {
			m.Hidden++
		}
	}
	return m
}
