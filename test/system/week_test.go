//go:build root && long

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
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

var weekLasts = flag.Duration("week", time.Hour, "how long TestWeek takes, from 28m to 1h")

// A weekJob is a job, and what must become of it on each of seven days.
type weekJob struct {
	name   string
	script string // gets the day in $DAY, and the day's attempt in $TRY
	args   string // for lockd run, instead of the name
	tick   string // replaces the usual lockd run
	slots  string // as lockd jobs marks them
	state  string // every morning, if it does not follow from the slots; ! needs attention
	silent bool   // it has nothing to mail while the cluster is healthy
}

func (j weekJob) file() string { return filepath.Base(j.name) }

const (
	allWeek = "+++++++"
	// A library's job needs a retry each day, fails throughout day 2, and is killed on day 4.
	libraryScript = `[ $DAY.$TRY != 4.1 ] || kill -KILL $PPID; [ $DAY != 2 -a $TRY -gt 1 ]`
	sharingScript = `exec 8>>database; alone 8; sleep 10`
	// morningAt is when a day is judged, relative to the next day's slot.
	morningAt = -30 * time.Second
)

var weekJobs = []weekJob{
	{name: "steady", script: "true", slots: allWeek, silent: true},
	{name: "flaky", script: `[ $TRY -gt 2 ]`, slots: allWeek},
	{name: "broken", script: `[ $DAY != 3 -a $DAY != 4 ] || { echo no space left; false; }`, slots: "++xx+++"},
	{name: "hangs", script: `[ $DAY.$TRY != 3.1 ] || sleep 6000`, args: "--max-run 40s hangs", slots: allWeek},
	{name: "killed", script: `[ $DAY.$TRY != 4.1 ] || { kill -KILL $PPID; sleep 6000; }`, slots: allWeek},
	{name: "long", script: "sleep 85", slots: allWeek, silent: true},
	{name: "deploy/site", script: "true", slots: "+++++!+", silent: true},
	{name: "weekdays", script: "true", slots: "+++++", silent: true},
	{name: "misplaced", script: "true", slots: allWeek}, // the first host does not have its command
	{name: "uninstalled", slots: "!!!!!!!", state: "!never_ran"},
	{name: "dump", script: sharingScript, args: "--job dump database", slots: allWeek, silent: true},
	{name: "vacuum", script: sharingScript, args: "--job vacuum database", slots: allWeek, silent: true},
	{name: "go", script: libraryScript, tick: "./tick", slots: "+x+++++"},
	{name: "python", script: libraryScript, tick: "python3 tick.py", slots: "+x+++++"},
	{name: "javascript", script: libraryScript, tick: "node tick.cjs", slots: "+x+++++"},
	{
		name: "worker", script: `[ $DAY.$TRY != 1.1 ] && sleep 6000`, state: "running", silent: true,
		tick: "lockd run --wait 0 --quiet worker -- ./job.sh worker",
	},
}

type week struct {
	*cluster
	dir   string
	began time.Time
	day   time.Duration // whole minutes, because cron ticks no faster
}

// startOf returns the slot of a day, which is counted from 1.
func (w *week) startOf(day int) time.Time { return w.began.Add(time.Duration(day-1) * w.day) }

func (w *week) sleepUntil(day int, at time.Duration) { time.Sleep(time.Until(w.startOf(day).Add(at))) }

// TestWeek has Debian's cron tick jobs of lockd run, Go, Python and JavaScript on three hosts for a
// shortened week. Jobs fail, hang, are killed and run long, while the cluster is
// repaired, restarted and frozen. No slot succeeds twice, and lockd jobs agrees with the jobs' own
// ledgers.
func TestWeek(t *testing.T) {
	if *weekLasts < 28*time.Minute || *weekLasts > time.Hour {
		t.Fatal("set -week to between 28m and 1h: a day needs four ticks, and the slots are minutes of an hour")
	}
	if _, err := exec.LookPath("cron"); err != nil {
		t.Fatalf("%v: run .ci/deps week", err)
	}
	w := &week{cluster: prepareCluster(t), dir: t.TempDir(), day: (*weekLasts / 7).Truncate(time.Minute)}
	w.install()
	w.start()
	w.startCron()
	w.ctl("jobs", "schedule", "uninstalled", w.schedule(7), "--tz", "UTC", "--window", w.window().String())
	for day := 1; day <= 7; day++ {
		w.operate(day)
		compared := 0
		for time.Now().Before(w.startOf(day + 1).Add(morningAt)) {
			compared += w.compare()
			time.Sleep(2 * time.Second)
		}
		w.morning(day, compared)
	}
	if out := w.ctl("jobs", "broken"); strings.Count(out, "no space left") != 3 {
		t.Errorf("the output of the last three failures:\n%s", out)
	}
}

func (w *week) ctl(args ...string) string {
	return mustLockd(w.t, append(args, "--endpoints", w.endpoints())...)
}

// operate does the day's work on the cluster. It is called just before the day's slot.
func (w *week) operate(day int) {
	switch day {
	case 3: // cron ticks a second after the minute
		leader := w.leader()
		w.sleepUntil(day, time.Second)
		w.replaceDead(leader, "n4")
	case 5: // the leader hangs just before the only tick of a job
		leader := w.leader()
		w.sleepUntil(day, 0)
		leader.stop(w.t)
		w.sleepUntil(day, 70*time.Second)
		leader.Kill()
		leader.start()
	case 6:
		pastMorning := time.Until(w.startOf(day + 1).Add(morningAt / 3)).Round(time.Second)
		w.ctl("hold", "deploy/site", "--for", pastMorning.String(), "--who", "anna", "--why", "release",
			"--hold-key", "week")
	case 7: // all nodes are down until the first ticks have given up
		w.sleepUntil(day, -time.Second)
		w.all().Kill()
		w.sleepUntil(day, 45*time.Second)
		w.start()
	}
}

func (w *week) ledger(j weekJob) string { return filepath.Join(w.dir, j.file()+".ledger") }

func (w *week) jobs() map[string]jsondoc.Job {
	all := map[string]jsondoc.Job{}
	for line := range strings.Lines(w.ctl("jobs", "--json", "--all")) {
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
		for _, m := range regexp.MustCompile(`(?m)^`+event+` \d (\d+)$`).FindAllSubmatch(text, -1) {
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
	w.t.Logf("day %d, after %d comparisons:\n%s", day, compared, w.ctl("jobs"))
	all := w.jobs()
	for _, j := range weekJobs {
		w.checkLedger(day, j)
		w.checkShown(day, j, all[j.name])
		w.checkMail(day, j)
	}
}

func (w *week) checkLedger(day int, j weekJob) {
	text := readFile(w.t, w.ledger(j))
	want := 0
	if day <= len(j.slots) && j.slots[day-1] == '+' {
		want = 1
	}
	if got := strings.Count(text, fmt.Sprintf("ok %d ", day)); got != want || strings.Contains(text, "twice") {
		w.t.Errorf("day %d: %s has succeeded %d times, want %d and no overlap:\n%s", day, j.name, got, want, text)
	}
	if running := exec.Command("flock", "-n", w.ledger(j), "true").Run() != nil; running != (j.state == "running") {
		w.t.Errorf("day %d: %s has a process: %v", day, j.name, running)
	}
}

func (w *week) checkShown(day int, j weekJob, shown jsondoc.Job) {
	var marks []byte
	for i, slot := range shown.Slots {
		marks = append(marks, map[string]byte{"ok": '+', "failed": 'x', "missed": '!'}[string(slot.State)])
		if !slot.At.Equal(w.startOf(i + 1)) {
			w.t.Errorf("day %d: slot %d of %s is at %v", day, i+1, j.name, slot.At)
		}
	}
	slots := j.slots[:min(day, len(j.slots))]
	if string(marks) != slots {
		w.t.Errorf("day %d: %s has the slots %v, want %s", day, j.name, shown.Slots, slots)
	}
	want := j.state
	if want == "" {
		want = map[byte]string{'+': "ok", 'x': "!failed", '!': "!late"}[slots[len(slots)-1]]
	}
	state := string(shown.State)
	if shown.NeedsAttention {
		state = "!" + state
	}
	if state != want || (shown.Pause != nil) != (state == "!late") {
		w.t.Errorf("day %d: %s is %s, want %s: %s", day, j.name, state, want, shown.Summary)
	}
}

// checkMail reads and empties a job's mail.
func (w *week) checkMail(day int, j weekJob) {
	if j.script == "" {
		return
	}
	mail := readFile(w.t, filepath.Join(w.dir, j.file()+".mail"))
	w.write(j.file()+".mail", "")
	healthy := day != 3 && day != 5 && day != 7
	switch {
	case j.silent && healthy && mail != "",
		j.name == "steady" && day == 7 && mail == "",
		strings.Contains(mail, "terminated after --max-run") != (j.name == "hangs" && day == 3):
		w.t.Errorf("day %d: %s has the wrong mail: %q", day, j.name, mail)
	case mail != "":
		w.t.Logf("mail from %s: %.200q", j.name, mail)
	}
}
