package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A trace has everything that one test passes to Apply, so that two builds can replay it: see
// previous_test.go. The previous release reads it with its own copy of this file. So keep the flags
// and the digest as they are, and only append to a traceStep and to State.limits.

var (
	recordTo    = flag.String("record", "", "write a trace to this `file`; needs the overlay of previous_test.go")
	recordLevel = flag.Uint("record-level", 0, "the feature level at which to record")
	replayInput = flag.Bool("replay", false, "print this build's level, and the digests of the trace on standard input")
)

// A traceStep is one call of Apply.
type traceStep struct {
	Snapshot []byte         // the state before it; empty if the previous step has left that
	Limits   []int          // see State.limits
	Ballast  map[string]int // by resource, what the test has added to the totals of the quotas
	Index    api.Index
	Term     api.Term
	Entry    []byte
	Rejected [][]byte // commands that the recording build cannot decode, and that are not in Entry
}

const (
	// snapshotSizeSmall is the size up to which a state is checked at every step. Tests change
	// small states by hand.
	snapshotSizeSmall = 12 << 10
	// snapshotBytesPerStep bounds the average cost of comparing the snapshots of a larger state.
	snapshotBytesPerStep = 256
)

// limits returns what only tests change, and snapshots omit.
func (s *State) limits() []*int {
	b := &s.budget
	return []*int{&b.entry, &b.commands, &b.expiry, &b.backlog, &b.command, &b.scan, &b.waits, &s.jobTable.BytesMax}
}

// A recorder writes a trace at one feature level.
type recorder struct {
	level api.Level

	mu      sync.Mutex // guards the fields below
	out     *gob.Encoder
	seen    map[[sha256.Size]byte]bool // replicas repeat steps
	large   *State                     // the state of the last step, if it was too large to compare
	after   []byte                     // otherwise its snapshot after that step
	totals  quota.Use                  // and its totals, with the ballast
	ballast map[string]int
}

func newRecorder(w io.Writer, level api.Level) *recorder {
	return &recorder{level: level, out: gob.NewEncoder(w), seen: map[[sha256.Size]byte]bool{}}
}

// flagRecorder is the recorder that the overlay calls from Apply.
var flagRecorder *recorder

// record is called as Apply begins, and done as it ends. It lowers the state's level, so a test of
// newer behavior fails. What it has applied until then is still a valid log.
func (r *recorder) record(s *State, at api.Index, term api.Term, e *Entry) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.level = min(s.level, r.level)
	step := traceStep{Index: at, Term: term}
	for _, limit := range s.limits() {
		step.Limits = append(step.Limits, *limit)
	}
	complete := step.setEntry(e, r.level)
	if s.externalStore || at <= s.applied || step.Entry == nil { // no log has such a step
		r.large = nil
		return func() {}
	}
	large := s == r.large
	if !large {
		step.Snapshot = snapshotOf(s)
		large = len(step.Snapshot) > snapshotSizeSmall
		switch {
		case r.isRepeated(&step):
			return func() {}
		case bytes.Equal(step.Snapshot, r.after) && s.quotas.Totals() == r.totals:
			step.Snapshot = nil
		case !r.findBallast(s, step.Snapshot):
			return func() {}
		}
	}
	step.Ballast = r.ballast
	if err := r.out.Encode(step); err != nil {
		panic(err)
	}
	r.large, r.after = nil, nil
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if complete && large {
			r.large = s
		} else if complete {
			r.after, r.totals = snapshotOf(s), s.quotas.Totals()
		}
	}
}

func (r *recorder) isRepeated(step *traceStep) bool {
	numbers := fmt.Append(nil, step.Index, step.Term, step.Limits)
	sum := sha256.Sum256(slices.Concat(numbers, step.Snapshot, step.Entry, bytes.Join(step.Rejected, nil)))
	repeated := r.seen[sum]
	r.seen[sum] = true
	return repeated
}

// findBallast sets r.ballast. It returns false if the test has made the state invalid.
func (r *recorder) findBallast(s *State, snapshot []byte) bool {
	plain, err := restoreBytes(snapshot)
	if err != nil {
		return false
	}
	r.ballast = map[string]int{}
	for i, total := range s.quotas.Totals() {
		if resource := quota.Resource(i); total != plain.quotas.Total(resource) {
			r.ballast[resource.Name()] = total - plain.quotas.Total(resource)
		}
	}
	return true
}

// setEntry encodes an entry without the commands that cannot be in a log of this level, and reports
// whether it had none. It leaves step.Entry nil if no log can have the entry.
func (step *traceStep) setEntry(e *Entry, level api.Level) (complete bool) {
	kept := *e
	kept.Commands = nil
	for _, c := range e.Commands {
		switch encoded := api.AppendCommand(nil, &c); {
		case c.Needs() > level, c.Op == api.OpLevel && c.Level > level:
		case decodes(encoded):
			kept.Commands = append(kept.Commands, c)
		default:
			step.Rejected = append(step.Rejected, encoded)
		}
	}
	if encoded := encodeEntry(&kept); DecodeEntry(encoded, new(Entry)) == nil {
		step.Entry = encoded
	}
	return len(kept.Commands) == len(e.Commands)
}

func decodes(command []byte) bool {
	_, _, err := DecodeCommands(command, nil, nil)
	return err == nil
}

func snapshotOf(s *State) []byte {
	var b bytes.Buffer
	if _, err := s.View().WriteTo(&b); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// A replayed is the result of one step.
type replayed struct {
	digest   string // of all that two replicas must agree on
	entry    Entry
	out      []api.Outcome
	snapshot []byte // of the state afterwards, if the digest covers it
}

// replay applies a trace, and calls visit after each step until that returns false.
func replay(trace io.Reader, visit func(*replayed) bool) error {
	in := gob.NewDecoder(trace)
	var s *State
	var step traceStep
	err := in.Decode(&step)
	for debt := 0; err == nil; {
		if len(step.Snapshot) > 0 {
			if s, err = restoreBytes(step.Snapshot); err != nil {
				return fmt.Errorf("restore the state before entry %d: %w", step.Index, err)
			}
		}
		var r replayed
		if err := DecodeEntry(step.Entry, &r.entry); err != nil {
			return fmt.Errorf("decode entry %d: %w", step.Index, err)
		}
		r.out = step.applyTo(s, &r.entry)
		outcomes := crc32.NewIEEE()
		for i := range r.out {
			outcomes.Write(api.AppendOutcome(nil, &r.out[i]))
		}
		r.digest = fmt.Sprintf("%d outcomes %08x, chain %016x, %d steps", len(r.out), outcomes.Sum32(), s.chain, s.Steps())
		if slices.ContainsFunc(step.Rejected, decodes) {
			r.digest += ", and it decodes a command that the other build does not"
		}
		step = traceStep{}
		err = in.Decode(&step)
		// A large state is compared only now and then, and after its last step.
		if debt -= snapshotBytesPerStep; debt < snapshotSizeSmall || err != nil || len(step.Snapshot) > 0 {
			r.snapshot = snapshotOf(s)
			r.digest += fmt.Sprintf(", snapshot %08x", crc32.ChecksumIEEE(r.snapshot))
			debt = len(r.snapshot)
		}
		if !visit(&r) {
			return nil
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (step *traceStep) applyTo(s *State, e *Entry) []api.Outcome {
	for i, limit := range s.limits() {
		*limit = step.Limits[i]
	}
	for i := range s.quotas.Totals() {
		resource := quota.Resource(i)
		s.quotas.Add(nil, resource, step.Ballast[resource.Name()])
		defer s.quotas.Add(nil, resource, -step.Ballast[resource.Name()])
	}
	return s.Apply(step.Index, step.Term, e)
}

// runWithTraces runs the tests, or does what the flags above ask for.
func runWithTraces(m *testing.M) (exitCode int) {
	if *replayInput {
		out := bufio.NewWriter(os.Stdout)
		defer out.Flush()
		fmt.Fprintln(out, api.LevelLatest)
		err := replay(os.Stdin, func(r *replayed) bool {
			fmt.Fprintln(out, r.digest)
			return true
		})
		if err != nil {
			fmt.Fprintln(out, err) // instead of the next digest
		}
		return 0
	}
	if *recordTo != "" {
		file, err := os.Create(*recordTo)
		if err != nil {
			panic(err)
		}
		defer file.Close()
		flagRecorder = newRecorder(file, api.Level(*recordLevel))
	}
	return m.Run()
}

// A replay does what the test did, even with tiny budgets and quotas, and across restores.
func TestTraceRepeatsAHistory(t *testing.T) {
	var trace bytes.Buffer
	r := newRecorder(&trace, api.LevelLatest)
	h := newHistory(t, seeded(1), New, withTinyBudgets|withTinyQuotas|withCrowds|withSemaphores, 0)
	var want, got []api.Outcome
	for range 60 {
		h.s = restored(t, h.s)
		h.s.budget.commands = 20
		for resource, n := range h.ballast {
			h.s.quotas.Add(nil, quota.Resource(resource), n)
		}
		e, at := h.entry(), h.s.applied+1
		done := r.record(h.s, at, h.term, e)
		out := h.s.Apply(at, h.term, e)
		done()
		h.receive(out)
		want = append(want, out...)
	}
	require.NoError(t, replay(&trace, func(r *replayed) bool {
		got = append(got, r.out...)
		return true
	}))
	assert.Equal(t, want, got)
}
