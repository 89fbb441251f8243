package alert

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
)

const (
	// chatLinesMax keeps the text of --json within what chat services accept.
	chatLinesMax = 30
	// lineLengthMax keeps a line below the 998 bytes that mail allows, at 4 bytes per character.
	lineLengthMax = 240
)

// A jobsReport is the result of one check, and the document of --json.
type jobsReport struct {
	Text     string    `json:"text"`
	OK       bool      `json:"ok"`
	Jobs     int       `json:"jobs"` // how many were checked
	Problems []problem `json:"problems"`

	now time.Time // by the service's clock, unless it has no job
}

// A problem is a job that needs attention, or did until just now.
type problem struct {
	Name    string    `json:"name"`
	State   job.State `json:"state"`
	Summary string    `json:"summary"`

	wellSince int64 // see record.Watched
}

// unstable describes a job from the end of its problem until it has recovered. A message must not
// call it well, or its next failure would be news: two jobs that fail in turn would cause a message
// at every check.
func unstable(j *job.Info, wellSince int64) problem {
	summary := "unstable: has not recovered yet, and further failures send no new message"
	if run := jobview.LastFailure(j); run != nil {
		ago := jobview.FormatDuration(j.Now.Sub(run.Ended))
		summary += fmt.Sprintf("; last failed %s ago on %s: %s", ago, run.Host, jobview.Outcome(run))
	}
	return problem{Name: j.Name, State: "unstable", Summary: summary, wellSince: wellSince}
}

// newJobsReport checks jobs, which are sorted by name. It leaves Text to describe.
func newJobsReport(jobs iter.Seq2[job.Info, error], failures int, last record) (*jobsReport, error) {
	r := &jobsReport{Problems: []problem{}, now: time.Now()}
	for j, err := range jobs {
		if err != nil {
			return nil, err
		}
		if !j.Judged {
			continue
		}
		r.Jobs++
		r.now = j.Now
		if state, bad := problemOf(&j, failures); bad {
			j.State = state // a summary omits the failures of a job that is running
			r.Problems = append(r.Problems, problem{Name: j.Name, State: state, Summary: jobview.Summary(&j, time.Local)})
		} else if since, listed := last.recovering(&j); listed {
			r.Problems = append(r.Problems, unstable(&j, since))
		}
	}
	r.OK = r.Jobs > 0 && len(r.Problems) == 0
	return r, nil
}

// problemOf returns why a job needs attention, if it does. Unlike Info.State, that does not change
// while a failed job is retried, and a tolerated failure does not hide that the job is late.
func problemOf(j *job.Info, failures int) (_ job.State, bad bool) {
	switch {
	case j.State == job.StateHung, j.State == job.StateMisconfigured:
		return j.State, true
	case j.Failures >= failures:
		return job.StateFailed, true
	case j.Late():
		return job.StateLate, true
	}
	return job.StateStopped, jobview.IsInterrupted(j)
}

// awaitsSuccess reports whether a run has failed or left its slot undone, and none has succeeded
// since. A run that is still going proves nothing.
func awaitsSuccess(j *job.Info) bool {
	ended := *j
	ended.Runs = slices.DeleteFunc(slices.Clone(j.Runs), func(r job.Run) bool { return r.Result == job.Running })
	return j.Failures > 0 || jobview.IsInterrupted(&ended)
}

// digest identifies the set of jobs that need attention. It omits their states: one cause can make
// a job hung, late and failed in turn.
func (r *jobsReport) digest() string {
	sum := sha256.New()
	fmt.Fprintln(sum, r.Jobs > 0)
	for _, p := range r.Problems {
		fmt.Fprintf(sum, "%s\x00", p.Name)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// newFirst returns the problems, beginning with those that the last message did not name.
func (r *jobsReport) newFirst(last record) []problem {
	var first, rest []problem
	for _, p := range r.Problems {
		if last.isNew(p) {
			first = append(first, p)
		} else {
			rest = append(rest, p)
		}
	}
	return append(first, rest...)
}

// describe sets Text. Other clients choose the names, so no line begins with one, or has a control
// character: some versions of mail execute a line that begins with a tilde. In a chat, they must
// not become links or mentions either.
func (r *jobsReport) describe(prefix string, why reason, last record, forChat bool) {
	lines := []string{r.headline(prefix)}
	if why == reminder {
		lines[0] = "Reminder: " + lines[0]
	}
	markup := strings.NewReplacer("<", "‹", ">", "›", "@", "＠", "[", "(", "]", ")")
	for i, p := range r.newFirst(last) {
		if forChat && i == chatLinesMax {
			lines = append(lines, fmt.Sprintf("- and %d more, which lockd jobs lists", len(r.Problems)-i))
			break
		}
		line := fmt.Sprintf("- %.*s", lineLengthMax, cli.Printable(p.Name+": "+p.Summary))
		if forChat {
			line = markup.Replace(line)
		}
		lines = append(lines, line)
	}
	if len(r.Problems) > 0 {
		lines = append(lines, "See a job's runs and their output with lockd jobs NAME.")
	}
	if why == firstCheck {
		lines = append(lines, "lockd has no record of an earlier message. Unless this alert is new, "+
			"the history was lost, and a job is not monitored until its next tick.")
	}
	r.Text = strings.Join(lines, "\n")
}

func (r *jobsReport) headline(prefix string) string {
	var scope string
	if prefix != "" {
		scope = fmt.Sprintf(" below %q", prefix)
	}
	switch {
	case r.Jobs == 0:
		return "There is no job" + scope + " to check: none has run yet, or their history was lost."
	case r.OK:
		return fmt.Sprintf("No job%s needs attention (%d checked).", scope, r.Jobs)
	case len(r.Problems) == 1:
		return fmt.Sprintf("1 job%s needs attention (%d checked):", scope, r.Jobs)
	}
	return fmt.Sprintf("%d jobs%s need attention (%d checked):", len(r.Problems), scope, r.Jobs)
}
