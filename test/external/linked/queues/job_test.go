//go:build external && linux

package queues

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// An order is the response to an event.
type order string

const (
	proceed     order = "ok"
	fail        order = "fail"
	twice       order = "twice"         // enqueue a duplicate
	hang        order = "hang"          // partition the worker, and work until the lock is lost
	partition   order = "partition"     // partition the worker, and proceed
	killProcess order = "kill process"  // in Celery, only the pool's process
	killWorker  order = "kill worker"   // with its pool
	revoke      order = "revoke"        // revoke the lock, and proceed
	wait        order = "wait"          // proceed when job.released is closed
	waitAndFail order = "wait and fail" // fail then
)

// A script has the orders for the successive events of a kind and stage, such as "enter render".
// Later events proceed.
type script map[string][]order

// attemptsMax is the samples' limit for each stage.
const attemptsMax = 3

type event struct {
	kind, stage string
	at          time.Time
	actor       actor
	attempt     int           // of a delivery, by the sample's count
	token       lockapi.Token // of the work, or of the rival
	order       order
}

func (e event) name() string { return strings.TrimSpace(e.kind + " " + e.stage) }

// A job is the history of one export.
type job struct {
	lock     string // empty if no rival waits for it
	script   script
	released chan struct{}

	events     []event
	key        string // of its ticket
	worker     *actor // whose work is in progress
	token      lockapi.Token
	violations []string
	lostTicket string // which kill has lost the ticket
}

// record adds an event, checks mutual exclusion, and returns the event's order.
func (j *job) record(e event) order {
	e.order = proceed
	if orders, earlier := j.script[e.name()], j.count(e.name()); earlier < len(orders) {
		e.order = orders[earlier]
	}
	switch e.kind {
	case "enter", "free":
		if j.worker != nil || j.isFree() {
			j.violations = append(j.violations, e.name()+" overlaps another holder")
		}
		if e.token <= j.token {
			j.violations = append(j.violations, e.name()+" has no higher token")
		}
		if e.stage == "render" && j.count("enter upload") > 0 {
			j.violations = append(j.violations, "the job has gone back a stage")
		}
		j.token = e.token
		if e.kind == "enter" {
			j.worker = &e.actor
		}
	case "leave", "fail":
		j.worker = nil
	}
	j.events = append(j.events, e)
	return e.order
}

// noteKill ends the killed work. Two kinds of process are the only ones that know of a ticket: a
// producer before its enqueue, and a worker that could not tell lockd of its success.
func (j *job) noteKill(p *process, isCutOff bool) {
	if j.worker != nil && j.worker.isKilled() {
		j.worker = nil
	}
	for _, e := range j.events {
		switch {
		case e.actor.process != p || !e.actor.isKilled():
		case e.name() == "enqueue render" && len(j.events) == 1:
			j.lostTicket = "the producer was killed before its enqueue"
		case e.name() == "leave upload" && e.order != killProcess && isCutOff:
			j.lostTicket = "the worker was killed in a partition, after its success"
		}
	}
}

func (j *job) has(match func(event) bool) bool { return slices.ContainsFunc(j.events, match) }

func (j *job) count(name string) (n int) {
	for _, e := range j.events {
		if e.name() == name {
			n++
		}
	}
	return n
}

func (j *job) isFree() bool { return j.count("free") > 0 }

// attempts returns the highest attempt of any delivery.
func (j *job) attempts() (highest int) {
	for _, e := range j.events {
		highest = max(highest, e.attempt)
	}
	return highest
}

// outcome returns what explains that the lock is free, or still held. It is empty if nothing does.
func (j *job) outcome() string {
	switch {
	case !j.isFree() && j.lostTicket != "":
		return "held: " + j.lostTicket
	case !j.isFree():
		return ""
	case j.count("leave upload") > 0:
		return "done"
	case j.has(func(e event) bool { return e.order == revoke }):
		return "revoked"
	case j.has(func(e event) bool { return e.name() == "enqueue render" && e.order == fail }):
		return "not started"
	case j.attempts() > attemptsMax:
		return "given up"
	}
	return ""
}

func (j *job) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, with %v\n", j.lock, j.script)
	for _, e := range j.events {
		fmt.Fprintf(&b, "  %s %-15s pid %d, attempt %d: %s\n",
			e.at.Format("15:04:05.000"), e.name(), e.actor.pid, e.attempt, e.order)
	}
	return b.String()
}
