//go:build system && week

package system

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/oldbuild"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/views/jsondoc"
)

var weekLasts = flag.Duration("week", time.Hour, "how long TestWeek takes; under 30m, elections outlast its ticks")

// A weekJob is a job, and what must become of it on each of seven days. Its script gets the day in
// $DAY, the night's attempt in $TRY, and the time between ticks in $TICK.
type weekJob struct {
	name, script string
	successes    string // per night
	mornings     string // the state, from the second day on; ! needs attention
}

const allWeek, allWell = "1111111", "ok ok ok ok ok ok"

var weekJobs = []weekJob{
	{"steady", "true", allWeek, allWell},
	{"flaky", `[ $DAY = 1 -o $TRY -gt 2 ]`, allWeek, allWell},
	{"broken", `[ $DAY != 3 -a $DAY != 4 ] || { echo no space left; false; }`, "1100111", "ok !failed !failed ok ok ok"},
	{"hangs", `[ $DAY.$TRY != 3.1 ] || sleep 6000`, allWeek, allWell},
	{"killed", `[ $DAY.$TRY != 4.1 ] || { kill -KILL $PPID; sleep 6000; }`, allWeek, allWell},
	{"long", `sleep $TICK; sleep $TICK; sleep $TICK`, allWeek, allWell},
	{"deploy/site", "true", "1111101", "ok ok ok ok !late ok"},
	{"weekdays", "true", "1111100", allWell},
	{"misplaced", "true", allWeek, allWell}, // the first host does not have its command
	{"uninstalled", "", "0000000", "!never_ran !never_ran !never_ran !never_ran !never_ran !never_ran"},
}

// weekScript keeps a ledger that does not depend on lockd.
const weekScript = `#!/bin/sh
exec 9>>"$LEDGER"
flock -n 9 || { echo "twice $DAY $LOCKD_TOKEN" >&9; exit 99; }
echo "start $DAY $LOCKD_TOKEN" >&9
TRY=$(grep -c "^start $DAY " "$LEDGER")
eval "$1" && echo "ok $DAY $LOCKD_TOKEN" >&9
`

type week struct {
	*cluster
	dir, list         string // list is the first nodes' endpoints
	began             time.Time
	nightly, weekdays []string // the flags of the two crontab lines in docs/guide/cron.md
	ticks             sync.WaitGroup

	mu    sync.Mutex
	exits map[int]int
	mail  []string
}

// scaled returns how long a duration takes in the test.
func scaled(d time.Duration) time.Duration { return d / (7 * 24 * time.Hour / *weekLasts) }

// sleepUntil waits for a time of a day, which is counted from 1.
func (w *week) sleepUntil(day int, at time.Duration) {
	time.Sleep(time.Until(w.began.Add(scaled(time.Duration(day-1)*24*time.Hour + at))))
}

// TestWeek runs ten jobs on three hosts for a shortened week, with the crontab lines of
// docs/guide/cron.md. Jobs fail, hang, are killed and run long, while the cluster is upgraded,
// repaired, restarted and frozen. No job runs twice, and lockd jobs agrees with the jobs' own
// ledgers.
func TestWeek(t *testing.T) {
	first, c := oldbuild.Frozen(t), prepareCluster(t)
	for _, n := range c.nodes {
		n.Program = first
	}
	c.start()
	w := &week{cluster: c, dir: t.TempDir(), list: c.endpoints(), began: time.Now(), exits: map[int]int{}}
	w.readCrontab()
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, "job"), []byte(weekScript), 0o700))
	for day := 1; day <= 7; day++ {
		w.ticks.Go(func() { w.cron(day) })
		w.operate(day)
		compared := 0
		for at := 3 * time.Hour; day > 1 && at < 20*time.Hour; at += 10 * time.Minute {
			w.sleepUntil(day, at)
			compared += w.compare()
		}
		w.sleepUntil(day, 20*time.Hour)
		w.ticks.Wait()
		w.morning(day, compared)
	}
	t.Logf("exit codes of the ticks: %v; mail:\n%s", w.exits, strings.Join(w.mail, ""))
	mail := strings.Join(w.mail, "")
	for text, want := range map[string]bool{
		`day 3: lockd: "hangs": skipped`: true, "terminated after --max-run": true, `day 7: lockd: "long"`: false,
	} {
		if strings.Contains(mail, text) != want {
			t.Errorf("mail with %s: want %v", text, want)
		}
	}
	if out := mustLockd(t, "jobs", "broken", "--endpoints", w.list); strings.Count(out, "no space left") != 3 {
		t.Errorf("the output of the last three failures:\n%s", out)
	}
}

func (w *week) readCrontab() {
	lines := regexp.MustCompile(`(?m)^    [\d*].* lockd run (.*) \S+ -- `).FindAllStringSubmatch(
		readFile(w.t, "../../docs/guide/cron.md"), -1)
	for i, flags := range []*[]string{&w.nightly, &w.weekdays} {
		for word := range strings.FieldsSeq(lines[i][1]) {
			if d, err := time.ParseDuration(word); err == nil {
				word = scaled(d).String()
			}
			*flags = append(*flags, word)
		}
	}
}

// cron ticks twelve times for each job on each host. A job's night begins half an hour after the
// previous job's. --every needs the upgrade, so the first night has only one tick.
func (w *week) cron(day int) {
	for i, j := range weekJobs {
		flags, ticks := w.nightly, 12
		if day == 1 || j.name == "weekdays" {
			flags, ticks = w.weekdays, 1
		}
		if j.script == "" || j.name == "weekdays" && day > 5 {
			continue
		}
		for n := range ticks * 3 {
			host, skew := n%3, time.Duration(n%3)*20*time.Second
			w.ticks.Go(func() {
				w.sleepUntil(day, nightOf(i)+time.Duration(n/3)*15*time.Minute+skew)
				w.tick(day, host, j, flags)
			})
		}
	}
}

func nightOf(job int) time.Duration { return 3*time.Hour + time.Duration(job)*30*time.Minute }

func (w *week) ledger(j weekJob) string {
	return filepath.Join(w.dir, strings.ReplaceAll(j.name, "/", "-"))
}

func (w *week) tick(day, host int, j weekJob, flags []string) {
	command := filepath.Join(w.dir, "job")
	if j.name == "misplaced" && host == 0 {
		command += ".missing"
	}
	args := []string{"--uts", "sh", "-c", fmt.Sprintf(`hostname web%d && exec "$@"`, host+1), "sh", binary, "run"}
	cmd := exec.Command("unshare", append(append(args, flags...), j.name, "--", command, j.script)...)
	cmd.Env = []string{
		"PATH=/usr/bin:/bin", "LOCKD_ENDPOINTS=" + w.list, "LEDGER=" + w.ledger(j), fmt.Sprint("DAY=", day),
		fmt.Sprintf("TICK=%.2f", scaled(15*time.Minute).Seconds()),
	}
	out, _ := cmd.CombinedOutput()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.exits[cmd.ProcessState.ExitCode()]++
	if len(out) > 0 && j.name != "misplaced" && j.name != "broken" {
		w.mail = append(w.mail, fmt.Sprintf("day %d: %s", day, out))
	}
}

// operate does the day's work on the cluster, during the night's ticks.
func (w *week) operate(day int) {
	ctl := func(args ...string) { mustLockd(w.t, append(args, "--endpoints", w.endpoints())...) }
	w.sleepUntil(day, 2*time.Hour)
	switch day {
	case 1:
		for i, n := range w.nodes {
			w.sleepUntil(day, nightOf(3*i))
			n.change(binary)
		}
		w.sleepUntil(day, 12*time.Hour)
		ctl("upgrade", "finalize")
		ctl("jobs", "expect", "weekdays", scaled(75*time.Hour).String())
		ctl("jobs", "expect", "uninstalled", scaled(26*time.Hour).String())
	case 3:
		w.sleepUntil(day, nightOf(0))
		w.replaceDead(w.leader(), "n4")
	case 5: // the leader hangs just before the only tick of a job
		leader := w.leader()
		w.sleepUntil(day, nightOf(7)-time.Minute)
		leader.stop(w.t)
		w.sleepUntil(day, nightOf(9))
		leader.Kill()
		leader.start()
	case 6:
		ctl("hold", "deploy/", "--recursive", "--for", scaled(20*time.Hour).String(), "--as", "anna", "--why", "release",
			"--hold-key", "week")
	case 7: // all nodes are down for the first ticks
		w.sleepUntil(day, nightOf(0)-time.Minute)
		w.all().Kill()
		w.sleepUntil(day, nightOf(1))
		w.start()
	}
}

func (w *week) jobs() map[string]jsondoc.Job {
	all := map[string]jsondoc.Job{}
	for line := range strings.Lines(mustLockd(w.t, "jobs", "--json", "--endpoints", w.endpoints())) {
		var j jsondoc.Job
		require.NoError(w.t, json.Unmarshal([]byte(line), &j))
		all[j.Name] = j
	}
	return all
}

// compare checks lockd jobs against the ledgers, which are written after a run has started and
// before it has ended. It returns how many jobs it has compared.
func (w *week) compare() (compared int) {
	last := func(j weekJob, event string) (token uint64) {
		text, _ := os.ReadFile(w.ledger(j))
		for _, m := range regexp.MustCompile(`(?m)^`+event+` [2-7] (\d+)$`).FindAllSubmatch(text, -1) {
			token, _ = strconv.ParseUint(string(m[1]), 10, 64)
		}
		return token
	}
	var started []uint64
	for _, j := range weekJobs {
		started = append(started, last(j, "start"))
	}
	all := w.jobs()
	for i, j := range weekJobs {
		shown, succeeded := all[j.name], last(j, "ok")
		token := func(r *jsondoc.Run) uint64 {
			if r == nil {
				return 0
			}
			return r.Token
		}
		known := max(token(shown.LastSuccess), token(shown.Running))
		// A host that lacks the command can hide the last failure that had a token.
		if failed := token(shown.LastFailure); max(known, failed) < started[i] && j.name != "misplaced" ||
			token(shown.LastSuccess) > succeeded || failed != 0 && failed == succeeded {
			w.t.Errorf("%s: run %d started and run %d succeeded, but lockd jobs has %+v", j.name, started[i], succeeded, shown)
		}
		compared++
	}
	return compared
}

func (w *week) morning(day, compared int) {
	w.t.Logf("day %d, after %d comparisons:\n%s", day, compared, mustLockd(w.t, "jobs", "--endpoints", w.endpoints()))
	all := w.jobs()
	for _, j := range weekJobs {
		text, _ := os.ReadFile(w.ledger(j))
		successes := strings.Count(string(text), fmt.Sprintf("ok %d ", day))
		if strconv.Itoa(successes) != j.successes[day-1:day] || strings.Contains(string(text), "twice") {
			w.t.Errorf("day %d: %s has succeeded %d times:\n%s", day, j.name, successes, text)
		}
		shown := all[j.name]
		state := string(shown.State)
		if shown.NeedsAttention {
			state = "!" + state
		}
		if day > 1 && state != strings.Fields(j.mornings)[day-2] || (shown.Pause != nil) != (state == "!late") {
			w.t.Errorf("day %d: %s is %s: %s", day, j.name, state, shown.Summary)
		}
	}
}
