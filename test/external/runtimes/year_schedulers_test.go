//go:build external && linux

package runtimes

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

// A scheduler is a real program that runs on a simulated clock. It reads $ZONE, $FROM, $TO and
// $EXPRESSIONS. For each expression it prints "= EXPRESSION", and then a line for each firing: the
// time in Unix milliseconds, and the UTC offset in seconds.
type scheduler struct {
	name, title string
	days        api.Days // as its recipe or adapter says
	command     []string
	spellings   []string // expressions that only some schedulers accept
}

func yearSchedulers(t *testing.T) []scheduler {
	all := readPins(t)
	for _, name := range []string{npm, "schedulers", "node-newest", "zones-old", "zones-new"} {
		requireInstalled(t, pins{name: all[name]})
	}
	cron := strings.Fields(output(t, exec.Command("dpkg-deb", "--show", cached(t, "cron", "cron.deb"))))[1]
	list := exec.Command("go", "list", "-C", gocronModule, "-m", "-f", "{{.Version}}", "github.com/go-co-op/gocron/v2")
	gocron := strings.Trim(output(t, list), "v\n")
	node := []string{cached(t, "node-newest", "bin", "node"), "year/fire.mjs"}
	python := []string{cached(t, "schedulers", "bin", "python"), "year/fire.py"}
	return []scheduler{{
		name: "cron", title: "Debian's cron " + strings.Split(cron, "-")[0], days: api.DaysCron,
		command:   []string{"unshare", "-rm", "year/cron.sh", cached(t, "cron", "usr", "sbin", "cron")},
		spellings: []string{"0 3 3,*/1 * mon", "0 3 *,3 * mon", "0 3 1-7 * */7", "0 3 * * 5-7", "@weekly"},
	}, {
		name: "gocron", title: "gocron " + gocron, days: api.DaysEither,
		command:   []string{"go", "test", "-C", gocronModule, "-count=1", "-v", "./testdata/year"},
		spellings: []string{"0 3 3,*/1 * mon", "0 3 * * 1/2", "0 3 ? * MON", "@weekly"},
	}, {
		name: "NestJS", title: "NestJS (`cron` " + all[npm]["cron"] + ")", days: api.DaysEither,
		command:   append(slices.Clone(node), "cron"),
		spellings: []string{"0 3 * * 1/2", "0 0 03 * * 5-7", "@weekly"},
	}, {
		name: "node-cron", title: "node-cron " + all[npm]["node-cron"], days: api.DaysBoth,
		command:   append(slices.Clone(node), "node-cron"),
		spellings: []string{"0 3 * January,July Monday", "0 3 * * 5L", "0 3 * * 1#1", "0 3 L * *", "0 3 15W * *"},
	}, {
		name: "APScheduler", title: "APScheduler " + all["schedulers"]["apscheduler"], days: api.DaysBoth,
		command: append(slices.Clone(python), "apscheduler"),
	}, {
		name: "Celery", title: "Celery " + all["schedulers"]["celery"], days: api.DaysBoth,
		command:   append(slices.Clone(python), "celery"),
		spellings: []string{"0 3 * * saturday"},
	}}
}

const gocronModule = "../../../lockapi/gocronlockd"

func output(t *testing.T, command *exec.Cmd) string {
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	require.NoError(t, err, command.String(), stderr.String())
	return string(out)
}

// A firing is a time at which a scheduler started its job, in the offset that its host had then.
type firing = time.Time

// fire runs the scheduler for the year, and returns its firings by expression.
func (s scheduler) fire(t *testing.T, zone string) map[string][]firing {
	expressions := slices.Concat(yearExpressions(), s.spellings)
	database := cached(t, "zones-new", "share", "zoneinfo")
	command := exec.Command(s.command[0], s.command[1:]...)
	command.Env = append(os.Environ(), "ZONE="+zone, "EXPRESSIONS="+strings.Join(expressions, "\n"),
		fmt.Sprint("FROM=", yearBegins), fmt.Sprint("TO=", yearEnds),
		"ZONEINFO="+database, "PYTHONTZPATH="+database, "NODE_MODULES="+cached(t, npm, "node_modules"))
	all := map[string][]firing{}
	var expression string
	for line := range strings.Lines(output(t, command)) {
		var millis int64
		var offset int
		if text, found := strings.CutPrefix(line, "= "); found {
			expression = strings.TrimSpace(text)
		} else if _, err := fmt.Sscan(line, &millis, &offset); err == nil {
			all[expression] = append(all[expression], time.UnixMilli(millis).In(time.FixedZone("", offset)))
		}
	}
	for _, expression := range expressions {
		require.True(t, len(all[expression]) > 0 || zone != "UTC", s.name+" never fired for "+expression)
	}
	return all
}

// checkDialect compares the scheduler's row in testdata/schedulers.md with its firings in Berlin.
func (s scheduler) checkDialect(t *testing.T, all map[string][]firing) {
	during := func(expression, prefix string) []firing {
		return slices.DeleteFunc(slices.Clone(all[expression]), func(f firing) bool {
			return !strings.HasPrefix(f.Format("01-02 15:04"), prefix)
		})
	}
	days := func(expression string) string { // January 8 is a Friday
		return map[int]string{0: "both", 1: "either"}[len(during(expression, "01-08"))]
	}
	repeated := func(expression, minute string) string {
		return map[int]string{1: "once", 2: "twice"}[len(during(expression, "10-31 02:"+minute))]
	}
	spring := "skipped"
	for _, f := range during("30 2 * * *", "03-28") {
		spring = f.Format("at 15:04")
	}
	want := []string{
		s.title, days("0 3 13 * fri"), days("0 3 */2 * fri"), spring,
		repeated("30 2 * * *", "30"), repeated("30 * * * sun", "30"), repeated("*/20 * * 3,4,10,11 sun", "20"),
	}
	assert.Contains(t, markdown.Read(t, "testdata/schedulers.md").Rows("scheduler"), want)
}
