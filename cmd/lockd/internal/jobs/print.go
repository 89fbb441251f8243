package jobs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

const noJobs = "No jobs yet. Start one with lockd run --schedule, or list other runs with lockd jobs --all."

// printJobs prints a list in which the jobs that need attention come first.
func printJobs(out io.Writer, all []job.Info, asJSON bool, zone *time.Location) error {
	if asJSON {
		for i := range all {
			if err := json.NewEncoder(out).Encode(jsondoc.NewJob(&all[i])); err != nil {
				return err
			}
		}
		return nil
	}
	if len(all) == 0 {
		_, err := fmt.Fprintln(out, noJobs)
		return err
	}
	now := all[0].Now.In(zone)
	fmt.Fprintf(out, "%s (%s)\n", headline(all), now.Format("Mon 2 Jan 15:04 MST"))
	w := cli.Table(out)
	fmt.Fprintln(w, "  JOB\tSTATE\tSLOTS\tNEXT\tLAST SUCCESS\tTOOK\tUSUALLY\tHOST")
	for i := range all {
		j := &all[i]
		mark := " "
		success := "-\t-\t-\t-"
		if j.NeedsAttention {
			mark = "!"
		}
		if r := j.LastSuccess; r != nil {
			success = fmt.Sprintf("%s\t%s\t%s\t%s", jobview.FormatTime(r.Started, now), jobview.FormatDuration(r.Took),
				jobview.FormatDuration(j.Usually), cli.Printable(r.Host))
		}
		next := "-"
		if !j.Next.IsZero() {
			next = jobview.FormatSlot(j.Next, now)
		}
		recent := marks(j.Slots[max(0, len(j.Slots)-slotsListed):])
		fmt.Fprintf(w, "%s %s\t%s\t%s\t%s\t%s\n", mark, cli.Printable(j.Name), cli.Printable(jobview.Summary(j, zone)),
			cmp.Or(recent, "-"), next, success)
	}
	if slices.ContainsFunc(all, func(j job.Info) bool { return len(j.Slots) > 0 }) {
		fmt.Fprintln(w, "Slots, "+legend)
	}
	if all[0].NeedsAttention {
		fmt.Fprintf(w, "See the runs and their output: %s\n", display.JobCommand(all[0].Name))
	}
	if at := slices.IndexFunc(all, func(j job.Info) bool { return j.State == job.StateHung }); at >= 0 {
		fmt.Fprint(w, hungHint(&all[at]))
	}
	return w.Flush()
}

// slotsListed keeps the table narrow. A single job shows more.
const slotsListed = 10

// The marks are ASCII, because cron mails them.
const legend = "latest last: + ok, x failed, ! missed, > running, . due, - skipped"

func marks(slots []job.Slot) string {
	symbols := map[job.SlotState]byte{
		job.SlotOK: '+', job.SlotFailed: 'x', job.SlotMissed: '!', job.SlotRunning: '>', job.SlotDue: '.',
		job.SlotSkipped: '-',
	}
	row := make([]byte, len(slots))
	for i, slot := range slots {
		row[i] = symbols[slot.State]
	}
	return string(row)
}

// headline counts only the judged jobs, even with --all.
func headline(listed []job.Info) string {
	all := slices.DeleteFunc(slices.Clone(listed), func(j job.Info) bool { return !j.Judged })
	switch bad := slices.IndexFunc(all, func(j job.Info) bool { return !j.NeedsAttention }); {
	case bad == 0, len(all) == 0:
		return "No job needs attention"
	case len(all) == 1:
		return "1 job needs attention"
	case bad == 1:
		return fmt.Sprintf("1 of %d jobs needs attention", len(all))
	case bad < 0:
		return fmt.Sprintf("All %d jobs need attention", len(all))
	default:
		return fmt.Sprintf("%d of %d jobs need attention", bad, len(all))
	}
}

func hungHint(j *job.Info) string {
	return fmt.Sprintf("End a hung run: %s\n", usertext.Command("lockd revoke --force", cmp.Or(j.Lock, j.Name)))
}

// printJob prints a job's runs, and then the output of its failures.
func printJob(out io.Writer, j *job.Info, asJSON bool, zone *time.Location) error {
	if asJSON {
		return cli.PrintJSON(out, jsondoc.NewJobWithRuns(j))
	}
	now, w := j.Now.In(zone), cli.Table(out)
	fmt.Fprintf(w, "%s: %s\n", cli.Printable(j.Name), cli.Printable(jobview.Summary(j, zone)))
	printSchedule(w, j, now)
	if !j.Deadline.IsZero() && !j.Late() {
		fmt.Fprintf(w, "Late without a success by %s %s.\n", jobview.FormatSlot(j.Deadline, now),
			j.Deadline.In(zone).Format("MST"))
	}
	if j.State == job.StateHung {
		fmt.Fprint(w, hungHint(j))
	}
	if len(j.Runs) > 0 {
		fmt.Fprintf(w, "\nSTARTED (%s)\tSLOT\tRESULT\tTOOK\tHOST\tTOKEN\tBY\n", now.Format("MST"))
	}
	for i := range j.Runs {
		printRun(w, &j.Runs[i], now)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, r := range j.Runs {
		if r.Output != "" {
			lines := cli.PrintableLines(strings.TrimRight(strings.ReplaceAll(r.Output, "\r\n", "\n"), "\n"))
			fmt.Fprintf(out, "\nEnd of the output of %s on %s (%s):\n  %s\n", r.Started.In(zone).Format(time.DateTime),
				cli.Printable(r.Host), jobview.Outcome(&r), strings.ReplaceAll(lines, "\n", "\n  "))
		}
	}
	if last := jobview.LastFailure(j); j.State == job.StateFailed && last != nil &&
		last.Result == job.Failed && last.Output == "" {
		fmt.Fprintln(out, "\nThe last failure has no output. To keep it, use lockd run --keep-output.")
	}
	return nil
}

func printSchedule(w io.Writer, j *job.Info, now time.Time) {
	if !j.Judged {
		fmt.Fprintln(w, "Its runs raise no alarm, because they have neither --schedule nor --job.")
	}
	if !j.Next.IsZero() {
		fmt.Fprintf(w, "Schedule: %q in %s. Next: %s %s.\n", j.Schedule, cli.Printable(j.TZ),
			jobview.FormatSlot(j.Next, now), j.Next.In(now.Location()).Format("MST"))
	}
	if len(j.Slots) > 0 {
		fmt.Fprintf(w, "Slots: %s  (%s)\n", marks(j.Slots), legend)
	}
	for _, r := range j.Refusals {
		ticks := "1 tick was refused,"
		if r.Count > 1 {
			ticks = fmt.Sprintf("%d ticks were refused, the last", r.Count)
		}
		fmt.Fprintf(w, "%s %s on %s: %s.\n", ticks, jobview.FormatSlot(r.At, now), cli.Printable(r.Host),
			cli.Printable(r.Cause))
	}
	if j.TZProblem != "" {
		fmt.Fprintf(w, "Zone databases differ: %s.\n", cli.Printable(j.TZProblem))
	}
	if j.Problem != "" {
		fmt.Fprintf(w, "Correct the hosts. The alarm then ends by itself, or with: %s EXPRESSION\n",
			usertext.Command("lockd jobs schedule", j.Name))
	}
}

func printRun(w io.Writer, r *job.Run, now time.Time) {
	slot := "-"
	token := "-"
	by := r.Who
	if !r.Slot.IsZero() {
		slot = jobview.FormatSlot(r.Slot, now)
	}
	if r.Token != 0 {
		token = fmt.Sprint(r.Token)
	}
	if r.Manual {
		by += " (at a terminal)"
	}
	if r.Why != "" {
		by += ": " + r.Why
	}
	fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", r.Started.In(now.Location()).Format(time.DateTime), slot,
		jobview.Outcome(r), jobview.FormatDuration(r.Took), cli.Printable(r.Host), token,
		cli.Printable(cmp.Or(by, "-")))
}
