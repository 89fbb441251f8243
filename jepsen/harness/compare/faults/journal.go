package main

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/jepsen/workload"
)

// A journal is a resource that records its accesses in order. Timestamps come from this process,
// whose clock is never stepped.
type journal struct {
	began time.Time

	mu       sync.Mutex // guards the fields below
	resource workload.Resource
	events   []event
	lost     []int // indexes of writes that overwrote another client's update
}

// An event is a read, a write or, if it has a text, a fault.
type event struct {
	at    time.Duration
	hold  int // identifies the client too; see holdsMax
	write bool
	value int
	text  string
}

func (j *journal) add(e event) {
	e.at = time.Since(j.began)
	j.events = append(j.events, e)
}

// fault records an injected fault.
func (j *journal) fault(text string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.add(event{text: text})
}

func (j *journal) Read(by workload.ReadRequest) (workload.ReadResult, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	seen, err := j.resource.Read(by)
	j.add(event{hold: by.Client, value: seen.Unfenced})
	return seen, err
}

func (j *journal) Write(w workload.WriteRequest) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	before, _ := j.resource.Tally() // in process, so it cannot fail
	if w.Unfenced != before.Unfenced+1 {
		j.lost = append(j.lost, len(j.events))
	}
	j.add(event{hold: w.Client, write: true, value: w.Unfenced})
	return j.resource.Write(w)
}

func (j *journal) Tally() (workload.Tally, error) { return j.resource.Tally() }

// isBroken reports whether an update was lost.
func (j *journal) isBroken() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.lost) > 0
}

// example returns the shortest history of a lost update, one line per event, or nil if none was
// lost.
func (j *journal) example() (shortest []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	took := time.Duration(0)
	for _, at := range j.lost {
		chosen := j.explain(at)
		if chosen == nil {
			continue
		}
		lasts := chosen[len(chosen)-1].at - chosen[0].at
		if shortest == nil || cmp.Or(cmp.Compare(len(chosen), len(shortest)), cmp.Compare(lasts, took)) < 0 {
			shortest, took = describeEvents(chosen), lasts
		}
	}
	return shortest
}

// explain returns the events that show how the write at index at overwrote another client's: both
// clients' acquires, their last reads and writes, and the faults from shortly before on.
func (j *journal) explain(at int) (chosen []event) {
	late := j.events[at]
	read := j.lastOf(late.hold, at, false)
	other := -1
	for i := at - 1; i > read; i-- {
		if e := j.events[i]; e.write && e.hold != late.hold {
			other = i
			break
		}
	}
	if read < 0 || other < 0 {
		return nil // based on a value from before an earlier loss
	}
	with := j.events[other].hold
	indexes := []int{j.firstOf(late.hold), read, j.firstOf(with), j.lastOf(with, other, false), other, at}
	first := j.events[slices.Min(indexes)].at
	for i := range at {
		if e := &j.events[i]; e.text != "" && e.at > first-ttl/10 {
			indexes = append(indexes, i)
		}
	}
	slices.Sort(indexes)
	for _, i := range slices.Compact(indexes) {
		chosen = append(chosen, j.events[i])
	}
	return chosen
}

func (j *journal) firstOf(hold int) int {
	return slices.IndexFunc(j.events, func(e event) bool { return e.hold == hold })
}

// lastOf returns the index of the last read or write of a hold before an index, or -1.
func (j *journal) lastOf(hold, before int, write bool) int {
	for i := before - 1; i >= 0; i-- {
		if e := &j.events[i]; e.hold == hold && e.write == write {
			return i
		}
	}
	return -1
}

// describeEvents formats events, with times relative to the first.
func describeEvents(events []event) (lines []string) {
	known, writer := make(map[int]bool), 0 // writer is the last client that wrote
	for i, e := range events {
		what, client := e.text, fmt.Sprintf("client %d", e.hold/holdsMax)
		switch {
		case e.text != "":
		case e.write && i == len(events)-1:
			what = fmt.Sprintf("%s writes %d, overwriting client %d's update", client, e.value, writer)
		case e.write:
			what = fmt.Sprintf("%s writes %d", client, e.value)
		case !known[e.hold]:
			what = fmt.Sprintf("%s acquires the lock and reads %d", client, e.value)
		default:
			what = fmt.Sprintf("%s reads %d", client, e.value)
		}
		if known[e.hold] = true; e.write {
			writer = e.hold / holdsMax
		}
		lines = append(lines, fmt.Sprintf("%5d ms  %s", (e.at-events[0].at).Milliseconds(), what))
	}
	return lines
}
