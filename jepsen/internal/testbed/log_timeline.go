//go:build linux

package testbed

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// A Timeline records when nodes ran and which one led, in wall-clock time. It is parsed from their
// logs.
type Timeline struct {
	Processes          []Process // sorted by node
	Terms              []Term    // sorted by term
	SnapshotsInstalled int       // received from another node, not loaded from disk
}

// A Process is one run of a node, from start to exit.
type Process struct {
	Node  string
	Start time.Time
	Ready time.Time // when it caught up with a leader; zero if it never did
	End   time.Time // zero if it is still running
}

// A Term is a Raft term in which a node led. It lasts from the commit of its first entry until the
// node stepped down or exited, or the next term began. A paused leader steps down late, so the next
// term marks its end.
type Term struct {
	Node   string
	Number uint64
	Start  time.Time
	End    time.Time // zero if the node still leads
}

// Timeline reads the logs of all nodes. It fails if one reports a bug in the state machine.
func (r *Rig) Timeline() (t Timeline, err error) {
	for _, n := range r.Nodes {
		log, err := os.Open(n.log.Name())
		if err != nil {
			return t, err
		}
		err = t.read(n.ID, log)
		_ = log.Close()
		if err != nil {
			return t, fmt.Errorf("%s: %w", log.Name(), err)
		}
	}
	t.orderTerms()
	return t, nil
}

// read adds the events in a node's log.
func (t *Timeline) read(node string, log io.Reader) error {
	first, firstTerm := len(t.Processes), len(t.Terms)
	started := false // snapshots restored before this come from disk
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, 1<<20) // a panic's stack
	for lines.Scan() {
		line := lines.Text()
		mark, rest, _ := strings.Cut(strings.TrimPrefix(line, markPrefix), " ")
		switch {
		case strings.HasPrefix(line, markPrefix):
			at, err := time.Parse(time.RFC3339Nano, rest)
			if err != nil {
				return err
			}
			started = false
			if mark == startMark {
				t.Processes = append(t.Processes, Process{Node: node, Start: at})
				continue
			}
			if len(t.Processes) == first {
				return fmt.Errorf("%q comes before any process", line)
			}
			process := &t.Processes[len(t.Processes)-1]
			switch mark {
			case readyMark:
				process.Ready, started = at, true
			case endMark:
				process.End = at
				t.endTerm(firstTerm, at)
			}
		case strings.Contains(line, "msg=started "):
			started = true
		case strings.Contains(line, "msg=leading "):
			term := Term{Node: node}
			if err := term.parse(line); err != nil {
				return err
			}
			t.Terms = append(t.Terms, term)
		case strings.Contains(line, `msg="no longer the leader" `):
			at, err := timeOf(line)
			if err != nil {
				return err
			}
			t.endTerm(firstTerm, at)
		case strings.Contains(line, `msg="snapshot restored"`) && started:
			t.SnapshotsInstalled++
		case strings.Contains(line, fsmbug.Err.Error()): // which clients might never notice
			return fmt.Errorf("%w: %s", fsmbug.Err, line)
		}
	}
	return lines.Err()
}

// endTerm ends the last term of a node, if it has not ended. first is the index of the
// node's first term.
func (t *Timeline) endTerm(first int, at time.Time) {
	if last := len(t.Terms) - 1; last >= first && t.Terms[last].End.IsZero() {
		t.Terms[last].End = at
	}
}

// orderTerms sorts the terms. A term ends at the latest when the next one begins.
func (t *Timeline) orderTerms() {
	slices.SortFunc(t.Terms, func(a, b Term) int { return cmp.Compare(a.Number, b.Number) })
	for i := range t.Terms[:max(0, len(t.Terms)-1)] {
		r, next := &t.Terms[i], t.Terms[i+1].Start
		if r.End.IsZero() || r.End.After(next) {
			r.End = next
		}
	}
}

// parse reads a term's start time and number from a log line.
func (r *Term) parse(line string) (err error) {
	if r.Start, err = timeOf(line); err != nil {
		return err
	}
	_, err = fmt.Sscan(valueOf(line, "term="), &r.Number)
	return err
}

func timeOf(line string) (time.Time, error) {
	return time.Parse(time.RFC3339Nano, valueOf(line, "time="))
}

// valueOf returns the text between a key and the next space.
func valueOf(line, key string) string {
	_, rest, _ := strings.Cut(line, key)
	value, _, _ := strings.Cut(rest, " ")
	return value
}
