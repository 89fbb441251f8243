package runtimes

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/overlap"
)

// errCallFailed marks an exception that the application recorded.
var errCallFailed = errors.New("a call failed")

// A journal is the state after the lines that were applied.
type journal struct {
	holds    map[int]int // completed holds by process
	waiting  map[int]int // pending acquires by process
	computed bool
	hung     int // the process that hangs with the lock, or 0

	holder  *string // the line that began the latest hold
	checker overlap.Checker[string]
}

func newJournal() *journal { return &journal{holds: map[int]int{}, waiting: map[int]int{}} }

// apply returns an error if the line reports an exception or violates a guarantee.
func (j *journal) apply(line string) error {
	event, rest, _ := strings.Cut(line, " ")
	process, detail, _ := strings.Cut(rest, " ")
	pid, err := strconv.Atoi(process)
	if err != nil {
		return fmt.Errorf("malformed line %q", line)
	}
	switch event {
	case "wait":
		j.waiting[pid]++
	case "enter":
		j.waiting[pid]--
		return j.enter(line, detail)
	case "leave":
		j.holds[pid]++
		j.checker.End(j.holder)
	case "kill":
		delete(j.waiting, pid)
		j.checker.End(j.holder)
	case "computed":
		j.computed = true
	case "hang":
		j.hung = pid
	case "error":
		return fmt.Errorf("%w in process %d: %s", errCallFailed, pid, detail)
	default:
		return fmt.Errorf("malformed line %q", line)
	}
	return nil
}

// enter needs no clock, because lines are in the order of their writes.
func (j *journal) enter(line, detail string) error {
	token, err := strconv.ParseUint(detail, 10, 64)
	if err != nil {
		return fmt.Errorf("malformed line %q", line)
	}
	hold := overlap.Hold[string]{Record: &line, To: overlap.Open, Token: token}
	overlapping, outranking := j.checker.Check(hold)
	if overlapping.Record != nil {
		return fmt.Errorf("two holders: %q during %q", line, *overlapping.Record)
	}
	if outranking.Record != nil {
		return fmt.Errorf("the token did not increase: %q after %q", line, *outranking.Record)
	}
	j.checker.Add(hold)
	j.holder = &line
	return nil
}

func TestJournal(t *testing.T) {
	for lines, want := range map[string]string{
		"enter 1 5, leave 1 5, enter 2 6":       "<nil>",
		"enter 1 5, hang 1, kill 1, enter 2 6":  "<nil>",
		"enter 1 5, hang 1, enter 2 6":          "two holders",
		"enter 1 5, enter 1 6":                  "two holders",
		"enter 1 5, leave 1 5, enter 2 5":       "the token did not increase",
		"enter 1 5, kill 1, enter 2 4":          "the token did not increase",
		"wait 1, enter 1 5, error 1 LockLost()": "a call failed",
		"enter 1 None":                          "malformed line",
	} {
		j := newJournal()
		var err error
		for line := range strings.SplitSeq(lines, ", ") {
			err = errors.Join(err, j.apply(line))
		}
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", lines, err, want)
		}
	}
}
