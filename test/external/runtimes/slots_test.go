package runtimes

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// A slotJournal is the state of a scheduled job after the lines that were applied. A slot is its
// time in Unix milliseconds.
type slotJournal struct {
	tickers map[int]bool // the processes whose schedulers have fired
	done    map[int64]bool
	running int64 // the slot, or 0
	hung    int   // the process that hangs in its run, or 0
}

func newSlotJournal() *slotJournal {
	return &slotJournal{tickers: map[int]bool{}, done: map[int64]bool{}}
}

// apply returns an error if the line reports an exception or violates a guarantee.
func (j *slotJournal) apply(line string) error {
	event, rest, _ := strings.Cut(line, " ")
	process, detail, _ := strings.Cut(rest, " ")
	pid, err := strconv.Atoi(process)
	if err != nil {
		return fmt.Errorf("malformed line %q", line)
	}
	switch event {
	case "tick":
		j.tickers[pid] = true
	case "run":
		return j.begin(line, detail)
	case "done":
		j.done[j.running] = true
		j.running = 0
	case "kill":
		j.running = 0
	case "hang":
		j.hung = pid
	case "error":
		return fmt.Errorf("%w in process %d: %s", errCallFailed, pid, detail)
	default:
		return fmt.Errorf("malformed line %q", line)
	}
	return nil
}

func (j *slotJournal) begin(line, detail string) error {
	slot, err := strconv.ParseInt(detail, 10, 64)
	switch {
	case err != nil || slot <= 0:
		return fmt.Errorf("malformed line %q", line)
	case j.running != 0:
		return fmt.Errorf("two runs: %q during slot %d", line, j.running)
	case j.done[slot]:
		return fmt.Errorf("the slot had already succeeded: %q", line)
	}
	j.running = slot
	return nil
}

func TestSlotJournal(t *testing.T) {
	for lines, want := range map[string]string{
		"tick 1, run 1 5, done 1, run 2 6": "<nil>",
		"run 1 5, hang 1, kill 1, run 2 5": "<nil>",
		"run 1 5, hang 1, run 2 6":         "two runs",
		"run 1 5, done 1, run 2 5":         "the slot had already succeeded",
		"tick 1, error 1 Invalid()":        "a call failed",
		"run 1 None":                       "malformed line",
	} {
		j := newSlotJournal()
		var err error
		for line := range strings.SplitSeq(lines, ", ") {
			err = errors.Join(err, j.apply(line))
		}
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", lines, err, want)
		}
	}
}
