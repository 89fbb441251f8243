package jobqueue

import (
	"fmt"
	"strings"
	"time"
)

// An Event is something that shows what a run has tested.
type Event struct {
	kind     eventKind
	from, to string // libraries, for the kinds that name them; resumedKind is from a grantKind
}

// An eventKind is the plural that describes it.
type eventKind string

const (
	handoff        eventKind = "handoffs"
	freedByBlock   eventKind = "holds freed by a block"
	afterFailure   eventKind = "redeliveries after a failed block"
	afterKill      eventKind = "redeliveries after a kill"
	afterPause     eventKind = "redeliveries after a pause"
	afterClose     eventKind = "redeliveries after a close"
	duplicateBusy  eventKind = "duplicates refused while another worker had the lock"
	duplicateEnded eventKind = "duplicates refused after the hold had ended"
	secondStage    eventKind = "later stages resumed"
	oldTicket      eventKind = "tickets of an earlier stage refused"
	resumedKind    eventKind = "resumes"
	handedOffStage eventKind = "stages resumed after a worker's handoff"
	failedEnqueue  eventKind = "failed enqueues of a producer"
	afterEnqueue   eventKind = "redeliveries after a failed enqueue"
	discard        eventKind = "discards"
	revocation     eventKind = "resumed locks revoked"
	partitioned    eventKind = "successes at the start of a partition"
	lostTicket     eventKind = "tickets that a kill has left to their deadline"
	unknownDetach  eventKind = "detaches without a known outcome"
	contenderWon   eventKind = "grants to contenders"
	contenderLost  eventKind = "contenders refused"
)

// Judge describes the counts of a run, and lists those that are too low for its length. The
// minimums are far below the usual counts, because faults and a slow host leave little time.
func (q *Queue) Judge(counts map[Event]int, lasts time.Duration) (facts, missing []string) {
	require := func(e Event, what string, every time.Duration) {
		if least := max(1, int(lasts/every)); counts[e] < least {
			missing = append(missing, fmt.Sprintf("%d %s, want at least %d", counts[e], what, least))
		}
	}
	// ofEach requires an event of each library. preposition introduces a library.
	ofEach := func(what, preposition string, every time.Duration, event func(library string) Event) {
		var each []string
		for _, l := range q.Libraries {
			each = append(each, fmt.Sprintf("%d %s %s", counts[event(l.Name)], preposition, l.Name))
			require(event(l.Name), fmt.Sprintf("%s %s %s", what, preposition, l.Name), every)
		}
		facts = append(facts, fmt.Sprintf("%s: %s", what, strings.Join(each, "; ")))
	}
	for _, from := range q.Libraries {
		what := fmt.Sprintf("%s from %s", handoff, from.Name)
		ofEach(what, "to", time.Minute, func(to string) Event { return Event{handoff, from.Name, to} })
	}
	for _, kind := range q.kinds() {
		what := fmt.Sprintf("%s of %s", resumedKind, kind)
		ofEach(what, "in", time.Minute, func(in string) Event { return Event{resumedKind, string(kind), in} })
	}
	perLibrary := []eventKind{freedByBlock, afterFailure}
	overall := []eventKind{afterKill, duplicateBusy, duplicateEnded, secondStage, oldTicket, contenderLost, revocation}
	if !q.Basic {
		perLibrary = append(perLibrary, handedOffStage, failedEnqueue, discard)
		overall = append(overall, afterEnqueue)
	}
	for _, kind := range perLibrary {
		ofEach(string(kind), "in", time.Minute, func(in string) Event { return Event{kind: kind, from: in} })
	}
	ofEach(string(partitioned), "in", 3*time.Minute, func(in string) Event { return Event{kind: partitioned, from: in} })
	for _, kind := range overall {
		require(Event{kind: kind}, string(kind), time.Minute)
	}
	for _, kind := range append(overall, contenderWon, afterPause, afterClose, unknownDetach, lostTicket) {
		facts = append(facts, fmt.Sprintf("%s: %d", kind, counts[Event{kind: kind}]))
	}
	return facts, missing
}
