//go:build root && long

package system

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// install puts the jobs' programs in the directory that all hosts share.
func (w *week) install() {
	require.NoError(w.t, os.CopyFS(w.dir, os.DirFS("testdata/week")))
	kit.Run(w.t, "go", "build", "-o", filepath.Join(w.dir, "tick"), "./testdata/week")
	for _, j := range weekJobs {
		w.write(j.file()+".sh", j.script)
		w.write(j.file()+".ledger", "")
	}
}

func (w *week) write(name, text string) {
	require.NoError(w.t, os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600))
}

// startCron starts the hosts in the minute before the first slot.
func (w *week) startCron() {
	w.began = time.Now().UTC().Add(70 * time.Second).Truncate(time.Minute)
	w.sleepUntil(1, -55*time.Second)
	for _, host := range []string{"web1", "web2", "web3"} {
		w.write(host+".crontab", w.crontab(host))
		// The PID namespace ends all of a host's jobs with its cron.
		cmd := exec.Command("unshare", "--mount", "--uts", "--pid", "--mount-proc", "--kill-child", "./host.sh", host)
		cmd.Dir = w.dir
		cmd.Env = append(os.Environ(), "TZ=UTC")
		start(w.t, cmd)
	}
	w.t.Logf("the week begins at %v, with this crontab:\n%s", w.began, w.crontab("web2"))
}

// schedule has a slot at the start of each of the first days.
func (w *week) schedule(days int) string {
	var minutes []string
	for day := 1; day <= days; day++ {
		minutes = append(minutes, strconv.Itoa(w.startOf(day).Minute()))
	}
	return strings.Join(minutes, ",") + " * * * *"
}

// window leaves out a day's last tick.
func (w *week) window() time.Duration { return w.day - 70*time.Second }

func (w *week) crontab(host string) string {
	clients, err := filepath.Abs("../../clients")
	require.NoError(w.t, err)
	node, err := exec.LookPath("node")
	require.NoError(w.t, err)
	lines := []string{
		`MAILTO=""`,
		"PATH=" + filepath.Dir(binary) + ":/usr/bin:/bin:" + filepath.Dir(node),
		"LOCKD_CONFIG=" + os.DevNull,
		"LOCKD_ENDPOINTS=" + w.endpoints(), // not updated when a node is replaced
		"CLIENTS=" + clients,
		"PYTHONPATH=" + clients + "/python/src",
		"SCHEDULE=" + w.schedule(7),
		fmt.Sprint("BEGAN=", w.began.Unix()),
		fmt.Sprint("DAY_SECONDS=", w.day.Seconds()),
		fmt.Sprint("WINDOW_SECONDS=", w.window().Seconds()),
	}
	for _, j := range weekJobs {
		if j.script != "" {
			lines = append(lines, w.cronLine(host, j))
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

// cronLine appends what cron would mail to a file. Two hosts race for each slot, and the third
// lags, which gives a short day enough retries.
func (w *week) cronLine(host string, j weekJob) string {
	ticks, schedule, program, lag := "* * * * *", w.schedule(7), "./job.sh", 0
	switch {
	case j.name == "weekdays": // it gets no second chance
		schedule = w.schedule(5)
		ticks = schedule
	case j.name == "misplaced" && host == "web1":
		program = "./missing.sh"
	case host == "web3":
		lag = 20
	}
	run := fmt.Sprintf("lockd run --schedule '%s' --tz UTC --window %v --keep-output --quiet %s -- %s %s",
		schedule, w.window(), cmp.Or(j.args, j.name), program, j.file())
	return fmt.Sprintf("%s root cd %s && sleep %d && %s >>%s.mail 2>&1", ticks, w.dir, lag, cmp.Or(j.tick, run), j.file())
}
