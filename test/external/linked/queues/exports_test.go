//go:build external && linux

package queues

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

var jobCount = flag.Int("jobs", 200, "the number of jobs that run under mixed faults, on each queue")

// A result is what has become of a job that no other job's faults have disturbed.
type result struct {
	outcome                    string
	renders, uploads, attempts int
}

// A plan is a script, and its result.
type plan struct {
	name   string
	script script
	want   result
	// wantIgnoringKills replaces want, if it is set, on a queue that does not count kills.
	wantIgnoringKills result
}

var always = slices.Repeat([]order{fail}, 100)

// harmlessPlans affect only their own job.
var harmlessPlans = []plan{
	{name: "success", want: result{"done", 1, 1, 1}},
	{name: "first enqueue fails", script: script{"enqueue render": {fail}}, want: result{"not started", 0, 0, 0}},
	{name: "second enqueue fails", script: script{"enqueue upload": {fail}}, want: result{"done", 2, 1, 2}},
	{name: "second enqueue always fails", script: script{"enqueue upload": always}, want: result{"given up", 3, 0, 4}},
	{
		name:   "broker fails the retry too",
		script: script{"enqueue upload": {fail, fail}, "requeue render": {fail}},
		want:   result{"done", 3, 1, 3}, wantIgnoringKills: result{"done", 3, 1, 2},
	},
	{
		name:   "each stage fails twice",
		script: script{"enter render": {fail, fail}, "enter upload": {fail, fail}},
		want:   result{"done", 3, 3, 3},
	},
	{name: "first stage always fails", script: script{"enter render": always}, want: result{"given up", 3, 0, 4}},
	{name: "second stage always fails", script: script{"enter upload": always}, want: result{"given up", 1, 3, 4}},
	{name: "duplicate of the second stage", script: script{"enqueue upload": {twice}}, want: result{"done", 1, 1, 1}},
}

// harmfulPlans kill a process or partition a worker.
var harmfulPlans = []plan{
	{
		name: "producer is killed", script: script{"enqueue render": {killProcess}},
		want: result{"held: the producer was killed before its enqueue", 0, 0, 0},
	},
	{
		name: "worker is killed", script: script{"enter upload": {killWorker}},
		want: result{"done", 1, 2, 2}, wantIgnoringKills: result{"done", 1, 2, 1},
	},
	{
		name: "worker is killed between the stages", script: script{"enqueue upload": {killProcess}},
		want: result{"done", 2, 1, 2}, wantIgnoringKills: result{"done", 2, 1, 1},
	},
	{
		name: "worker is killed three times", script: script{"enter render": {killProcess, killProcess, killProcess}},
		want: result{"given up", 3, 0, 4}, wantIgnoringKills: result{"done", 4, 1, 1},
	},
	{name: "partition before the resume", script: script{"deliver render": {partition}}, want: result{"done", 1, 1, 1}},
	{name: "partition during the work", script: script{"enter upload": {hang}}, want: result{"done", 1, 2, 2}},
	{name: "partition after the success", script: script{"leave upload": {partition}}, want: result{"done", 1, 1, 1}},
	{
		name:   "partition before the discard",
		script: script{"enter upload": always, "deliver upload": {proceed, proceed, proceed, partition}},
		want:   result{"given up", 1, 3, 4},
	},
}

func TestExports(t *testing.T) {
	t.Parallel()
	for name, install := range map[string]func(*testing.T) *application{
		"Celery": installCelery, "BullMQ": installBullMQ, "River": installRiver,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tr := newTrial(t, install(t))
			t.Logf("the samples have %d lines that are not blank", tr.app.lines)
			for _, p := range slices.Concat(harmlessPlans, harmfulPlans) {
				t.Run(p.name, func(t *testing.T) { tr.runAlone(t, p) })
			}
			t.Run("busy lock uses no attempt", tr.runBusy)
			t.Run("ended ticket is not retried", tr.runRevoked)
			t.Run("mixed", tr.runMixed)
			tr.stop(t)
		})
	}
}

func (tr *trial) runAlone(t *testing.T, p plan) {
	j := tr.start(p.script)
	tr.settle(t, j)
	want := p.want
	if tr.app.ignoresKills && p.wantIgnoringKills != (result{}) {
		want = p.wantIgnoringKills
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	assert.Equal(t, want, result{j.outcome(), j.count("enter render"), j.count("enter upload"), j.attempts()}, j.String())
}

// A duplicate is refused more often than a stage has attempts, and the first worker then fails.
func (tr *trial) runBusy(t *testing.T) {
	j := tr.start(script{"enqueue render": {twice}, "enter render": {waitAndFail}})
	tr.await(t, func() bool { return j.count("deliver render") > attemptsMax+2 || j.attempts() > attemptsMax }, j.String)
	close(j.released)
	tr.settle(t, j)
	tr.mu.Lock()
	defer tr.mu.Unlock()
	assert.Equal(t, "done", j.outcome(), j.String())
	assert.LessOrEqual(t, j.attempts(), 2, j.String())
}

func (tr *trial) runRevoked(t *testing.T) {
	j := tr.start(script{"enqueue upload": {revoke}})
	tr.settle(t, j)
	tr.mu.Lock()
	defer tr.mu.Unlock()
	assert.Equal(t, "revoked", j.outcome(), j.String())
	assert.Equal(t, 1, j.count("deliver upload"), j.String())
}

// runMixed runs all plans together, and adds kills and partitions at random moments.
func (tr *trial) runMixed(t *testing.T) {
	const harmfulEvery, pause = 8, 400 * time.Millisecond
	tr.mu.Lock()
	kills, partitions := tr.kills, tr.partitions
	tr.mu.Unlock()
	harmless := append(slices.Clone(harmlessPlans), plan{script: script{"enqueue render": {twice}}})
	var jobs []*job
	for i := range *jobCount {
		p := harmless[rand.N(len(harmless))]
		if i%harmfulEvery == 0 {
			p = harmfulPlans[i/harmfulEvery%len(harmfulPlans)]
		}
		j := tr.start(p.script)
		jobs = append(jobs, j)
		tr.await(t, func() bool { return len(j.events) > 0 }, j.String)
		time.Sleep(rand.N(pause)) // spreads the jobs over the faults
		tr.mu.Lock()
		switch h := tr.hosts[rand.N(workerCount)]; i % 20 {
		case 5:
			tr.kill(actor{h.current, h.current.PID()})
		case 15:
			tr.cut(h, rand.N(longPartition))
		}
		tr.mu.Unlock()
	}
	tr.settle(t, jobs...)

	tr.mu.Lock()
	defer tr.mu.Unlock()
	figures := map[string]int{"kills": tr.kills - kills, "partitions": tr.partitions - partitions}
	for _, j := range jobs {
		figures["jobs "+j.outcome()]++
		figures["overlaps and other violations"] += len(j.violations)
		for _, e := range j.events {
			switch {
			case e.kind == "deliver":
				figures["deliveries"]++
			case e.kind == "enter":
				figures["runs of a stage"]++
			case e.kind == "enqueue" && e.order == fail:
				figures["failed enqueues"]++
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(figures)) {
		t.Logf("%5d %s", figures[name], name)
	}
}

// start requests a new export, and then the same export again, which must be refused.
func (tr *trial) start(s script) *job {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	id := len(tr.jobs)
	j := &job{lock: fmt.Sprint("export/", id), script: s, released: make(chan struct{})}
	tr.jobs = append(tr.jobs, j)
	tr.requests <- id
	tr.requests <- id
	return j
}

// settle waits until the faults have healed and the queue is empty, and checks the jobs' locks.
func (tr *trial) settle(t *testing.T, jobs ...*job) {
	t.Helper()
	// A message that Celery is fetching is in none of its keys, so one poll proves too little.
	// After a minute of polls, every dead session has ended, and every client has reconnected.
	const pollsMin, pollsMax = 3, 600
	isCut := func(h *host) bool { return h.cuts > 0 }
	isStarting := func(j *job) bool { return j.count("busy") == 0 }
	isUnexplained := func(j *job) bool { return !j.isFree() && j.outcome() == "" }
	polls := 0
	tr.await(t, func() bool {
		polls++
		if slices.ContainsFunc(tr.hosts, isCut) || slices.ContainsFunc(jobs, isStarting) || !tr.app.isDrained() {
			polls = 0
		}
		return polls > pollsMax || polls > pollsMin && !slices.ContainsFunc(jobs, isUnexplained)
	}, func() string {
		return fmt.Sprint("the queue is empty: ", slices.DeleteFunc(slices.Clone(jobs), (*job).isFree))
	})

	tr.mu.Lock()
	defer tr.mu.Unlock()
	if polls > pollsMax && tr.app.lostMessages != nil {
		lost := tr.app.lostMessages(t)
		assert.LessOrEqual(t, len(lost), tr.workerKills, "a worker fetches one message at a time")
		for _, j := range jobs {
			hasTicket := func(message string) bool { return strings.Contains(message, j.key) }
			if slices.ContainsFunc(lost, hasTicket) && j.count("leave upload") == 0 {
				j.lostTicket = "a worker was killed while it fetched the message"
			}
		}
	}
	for _, j := range jobs {
		switch {
		case isUnexplained(j):
			t.Errorf("the lock is left behind: %v", j)
		case j.outcome() == "":
			t.Errorf("the lock was freed too early: %v", j)
		}
		assert.Empty(t, j.violations, j.String())
		assert.Equal(t, 1, j.count("busy"), j.String())
	}
}
