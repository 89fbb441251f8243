package jobqueue

import (
	"fmt"
	"strings"
	"time"
)

// An Event is something that shows what a run has tested.
type Event struct {
	kind     eventKind
	from, to string // libraries, for the kinds that name them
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
	secondStage    eventKind = "second stages resumed"
	oldTicket      eventKind = "tickets of a first stage refused"
	unknownDetach  eventKind = "detaches without a known outcome"
	contenderWon   eventKind = "grants to contenders"
	contenderLost  eventKind = "contenders refused"
)

// Judge describes the counts of a run, and lists those that are too low for its length. The
// minimums are far below the usual counts, because faults and a slow host leave little time.
func Judge(counts map[Event]int, libraries []Library, lasts time.Duration) (facts, missing []string) {
	require := func(e Event, what string, every time.Duration) {
		if least := max(1, int(lasts/every)); counts[e] < least {
			missing = append(missing, fmt.Sprintf("%d %s, want at least %d", counts[e], what, least))
		}
	}
	for _, from := range libraries {
		var each []string
		for _, to := range libraries {
			e := Event{handoff, from.Name, to.Name}
			each = append(each, fmt.Sprintf("%d to %s", counts[e], to.Name))
			require(e, fmt.Sprintf("%s from %s to %s", handoff, from.Name, to.Name), time.Minute)
		}
		facts = append(facts, fmt.Sprintf("%s from %s: %s", handoff, from.Name, strings.Join(each, "; ")))
	}
	for _, kind := range []eventKind{freedByBlock, afterFailure} {
		var each []string
		for _, l := range libraries {
			e := Event{kind: kind, from: l.Name}
			each = append(each, fmt.Sprintf("%d in %s", counts[e], l.Name))
			require(e, fmt.Sprintf("%s in %s", kind, l.Name), time.Minute)
		}
		facts = append(facts, fmt.Sprintf("%s: %s", kind, strings.Join(each, "; ")))
	}
	for _, kind := range []eventKind{afterKill, duplicateBusy, duplicateEnded, secondStage, oldTicket, contenderLost} {
		require(Event{kind: kind}, string(kind), time.Minute)
		facts = append(facts, fmt.Sprintf("%s: %d", kind, counts[Event{kind: kind}]))
	}
	for _, kind := range []eventKind{contenderWon, afterPause, afterClose, unknownDetach} {
		facts = append(facts, fmt.Sprintf("%s: %d", kind, counts[Event{kind: kind}]))
	}
	return facts, missing
}
