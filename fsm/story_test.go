package fsm

import (
	"bufio"
	"bytes"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"github.com/cockroachdb/datadriven"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// The parser of storybooks is in package story, which imports fsm. So tests in package fsm cannot
// import it: story_parser_test.go, in package fsm_test, can, and sets it here.
var (
	parseEntry func(
		t testing.TB, d *datadriven.TestData, now api.Instant, term api.Term,
	) (e Entry, in api.Term, print string)
	parseCommand func(t testing.TB, line string) api.Command
	parseNumber  func(t testing.TB, word, prefix string) uint64
)

// ParseWith sets the parser of storybooks. It returns true, so that a variable can call it before
// any test.
func ParseWith(
	entry func(t testing.TB, d *datadriven.TestData, now api.Instant, term api.Term) (Entry, api.Term, string),
	command func(t testing.TB, line string) api.Command, number func(t testing.TB, word, prefix string) uint64,
) bool {
	parseEntry = entry
	parseCommand = command
	parseNumber = number
	return true
}

// TestStories runs each storybook.
//
//fault:second-holder
//fault:reader-joins-writer
//fault:excess-permits
//fault:repeated-token
//fault:rolled-back-session-renewed
//fault:evicted-lease-renews
//fault:run-reported-by-any
//fault:queue-jumping
//fault:retry-executes-again
//fault:time-goes-back
//fault:late-command-executes
//fault:lost-wakeup
//fault:abandoned-waiter-stays
//fault:fenced-session-accepted
//fault:fenced-session-notified
//fault:any-value-releases
//fault:set-nx-steals
//fault:etcd-queue-skips-waiter
//fault:slot-covers-only-itself
//fault:other-work-is-skipped
//fault:catch-up-repeats-work
//fault:rejection-leaves-no-trace
//fault:semaphore-recalls-all
//fault:semaphore-recalls-too-few
//fault:restore-drops-holds
//fault:carried-hold-never-ends
//fault:reported-hold-is-withdrawn
//fault:loser-keeps-its-reservation
//fault:reservation-blocks-renewal
//fault:undone-change-passes
//fault:dropped-trace-is-forgotten
//fault:two-workers-resume
//fault:any-ticket-resumes
//fault:old-ticket-survives
//fault:any-release-frees
//fault:revoked-lock-stays-detached
//fault:finished-ticket-stays
//fault:finish-ends-running-work
//fault:handoff-ends-earlier-ticket
//fault:abandoned-handoff-frees
//fault:restore-drops-resumed-lock
//fault:deadlock-rejects-resumer
func TestStories(t *testing.T) { runStories(t, false) }

// TestStoriesAcrossRestore runs each storybook again. It encodes and decodes every entry, and
// restores the state machine from its snapshot after each. The output must be the same, and the
// state must keep no string that aliases an entry, which would pin up to EntrySizeMax bytes.
//
//fault:snapshot-drops-waiters
//fault:snapshot-drops-grants
//fault:snapshot-drops-tickets
func TestStoriesAcrossRestore(t *testing.T) { runStories(t, true) }

// storybooks returns the paths of all storybooks. Those about edge cases are not in package story,
// because backends need not replay them.
func storybooks(t testing.TB) []string {
	books, _ := filepath.Glob("../test/story/*.txt")
	edges, _ := filepath.Glob("testdata/edges/*.txt")
	if len(books) == 0 || len(edges) == 0 {
		t.Fatal("no storybooks")
	}
	return append(books, edges...)
}

func runStories(t *testing.T, restoring bool) {
	for _, book := range storybooks(t) {
		if restoring && strings.Contains(book, "sessions") {
			continue // its states are too large to restore after each entry
		}
		t.Run(strings.TrimSuffix(filepath.Base(book), ".txt"), func(t *testing.T) {
			r := newStoryRunner()
			r.restoring = restoring
			datadriven.RunTest(t, book, func(t *testing.T, d *datadriven.TestData) string {
				return r.run(t, d)
			})
		})
	}
}

// A storyRunner runs the directives of one storybook.
type storyRunner struct {
	s         *State
	index     api.Index
	term      api.Term
	restoring bool
	bodies    []string                                                       // from the last backup
	onEntry   func(at api.Index, term api.Term, e *Entry, out []api.Outcome) // called after each entry; may be nil
}

func newStoryRunner() *storyRunner { return &storyRunner{s: New(), term: 1} }

// isSmall is false in the storybooks about limits, whose states take too long to check each time.
func (r *storyRunner) isSmall() bool { return r.s.grants.Len() < 10_000 }

// largeCheckInterval is the number of entries between two checks of a large state.
const largeCheckInterval = 10

// run executes one directive and returns its output.
func (r *storyRunner) run(t testing.TB, d *datadriven.TestData) string {
	var b strings.Builder
	switch d.Cmd {
	case "entry":
		r.apply(t, d, &b)
	case "level":
		r.s = NewAt(min(r.s.level, api.Level(parseNumber(t, d.CmdArgs[0].Key, ""))))
	case "print":
		printState(&b, r.s)
	case "restore":
		r.restore(t)
		printState(&b, r.s)
	case "backup":
		old := backupOf(t, r.s)
		r.s, r.bodies = NewAt(old.level), old.Inheritance()
		fmt.Fprintf(&b, "%d parts, and a grace period of %s\n", len(r.bodies), instant(api.Instant(old.LongestLease())))
		for _, c := range old.Carried() {
			printCarried(&b, c)
		}
	case "unconfirmed":
		for after, more := api.GrantID(0), true; more; more = after != 0 {
			after = r.s.View().Brief().Unconfirmed(after, 1, func(c Carried) { printCarried(&b, c) })
		}
	case "show":
		printLock(&b, r.s.View().Lock(d.CmdArgs[0].Key))
	case "list":
		r.list(t, d, &b)
	case "session":
		r.session(t, d, &b)
	case "lookup":
		r.lookup(t, d, &b)
	case "undelivered":
		all, ok := r.s.Undelivered(api.SessionID(parseNumber(t, d.CmdArgs[0].Key, "s")), EventsResentMax)
		if !ok {
			b.WriteString("no such session\n")
		}
		for _, o := range all {
			printOutcome(&b, r.s, nil, &o)
		}
	case "gaps":
		for _, gap := range r.s.Gaps() {
			fmt.Fprintln(&b, token(gap.From), "to", token(gap.To))
		}
		fmt.Fprintln(&b, "used:", r.s.used)
	case "deadline":
		if at, ok := r.s.NextDeadline(); ok {
			fmt.Fprintln(&b, instant(at))
		} else {
			b.WriteString("none\n")
		}
	default:
		t.Fatalf("%s: no directive %q", d.Pos, d.Cmd)
	}
	if !r.isSmall() && r.index%largeCheckInterval != 0 {
		return b.String()
	}
	if err := r.s.Check(); err != nil {
		t.Fatalf("%s: got %v; want no error", d.Pos, err)
	}
	return b.String()
}

func (r *storyRunner) apply(t testing.TB, d *datadriven.TestData, b *strings.Builder) {
	e, term, print := parseEntry(t, d, r.s.Now(), r.term)
	r.term = term
	fillBodies(&e, r.bodies)
	var raw []byte
	if r.restoring {
		raw = reencode(t, &e)
		r.s.budget.scan = 0 // always use a seqIndex
	}
	r.index++
	out := r.s.Apply(r.index, r.term, &e)
	if r.onEntry != nil {
		r.onEntry(r.index, r.term, &e, out)
	}
	if print == "quiet" {
		printCounts(b, out)
	} else {
		for i := range out {
			printOutcome(b, r.s, e.Commands, &out[i])
		}
		if print != "terse" {
			printState(b, r.s)
		}
	}
	if r.restoring {
		before := snapshot(t, r.s)
		clear(raw)
		if !bytes.Equal(before, snapshot(t, r.s)) {
			t.Fatalf("%s: the state keeps the entry's memory", d.Pos)
		}
		r.restore(t)
	}
}

func (r *storyRunner) restore(t testing.TB) {
	t.Helper()
	r.s = restored(t, r.s)
}

// restored returns a copy of s that was restored from its snapshot.
func restored(t failer, s *State) *State {
	t.Helper()
	return restoredFrom(t, snapshot(t, s))
}

func restoredFrom(t failer, written []byte) *State {
	t.Helper()
	s, err := restoreBytes(written)
	if err != nil {
		t.Fatalf("restore: %v", err)
	}
	if !bytes.Equal(written, snapshot(t, s)) {
		t.Fatalf("a restored state writes another snapshot")
	}
	return s
}

// readBuffers spare Restore its buffer, which is much larger than the states of most tests.
var readBuffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, 64<<10) }}

func restoreBytes(written []byte) (*State, error) {
	buffer := readBuffers.Get().(*bufio.Reader)
	defer readBuffers.Put(buffer)
	buffer.Reset(bytes.NewReader(written))
	return Restore(buffer)
}

// backupOf returns what a reader of s's backup gets.
func backupOf(t failer, s *State) *State {
	t.Helper()
	old, err := restoreBytes(backupBytes(t, s))
	if err != nil {
		t.Fatalf("read the backup: %v", err)
	}
	return old
}

// fillBodies gives each recover command without a body its part of a backup, if there is one.
func fillBodies(e *Entry, bodies []string) {
	for i := range e.Commands {
		if c := &e.Commands[i]; c.Op == api.OpRecover && c.Body == "" && c.Nonce.Lo < uint64(len(bodies)) {
			c.Body = bodies[c.Nonce.Lo]
		}
	}
}

func printCarried(b *strings.Builder, c Carried) {
	lasts := "without an expiry"
	if c.Lasts > 0 {
		lasts = "for " + instant(api.Instant(c.Lasts))
	}
	fmt.Fprintf(b, "%s %s %q %s\n", c.Name, token(c.Holder.Token), c.Holder.Owner, lasts)
}

// failer is what testing.TB and *rapid.T have in common.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

func snapshot(t failer, s *State) []byte {
	t.Helper()
	return viewBytes(t, s.View())
}

func viewBytes(t failer, v *View) []byte {
	t.Helper()
	var b bytes.Buffer
	n, err := v.WriteTo(&b)
	if err != nil || n != int64(b.Len()) {
		t.Fatalf("snapshot: %d of %d bytes, %v", n, b.Len(), err)
	}
	return b.Bytes()
}

// reencode encodes and decodes the entry, if it is valid. Its strings then alias raw.
func reencode(t testing.TB, e *Entry) (raw []byte) {
	t.Helper()
	if len(e.Commands) > CommandsMax {
		return nil
	}
	for i := range e.Commands {
		if r := e.Commands[i].Validate(api.LevelLatest); r.Status != 0 {
			return nil
		}
	}
	var decoded Entry
	if err := DecodeEntry(encodeEntry(e), &decoded); err != nil {
		t.Fatalf("decode entry: %v", err)
	}
	raw = decoded.raw
	dropEmptySpecs(&decoded)
	if !reflect.DeepEqual(*e, decoded) {
		t.Fatalf("entry\n%+v\ndecoded as\n%+v", *e, decoded)
	}
	x := codec.Coder[string]{In: unsafe.String(unsafe.SliceData(raw), len(raw)), Reads: true}
	for i := range e.Commands {
		api.CodeCommand(&x, &e.Commands[i])
	}
	return raw
}

func encodeEntry(e *Entry) []byte {
	b := AppendEntryHeader(nil)
	for i := range e.Commands {
		b = api.AppendCommand(b, &e.Commands[i])
	}
	return SealEntry(b, e.Term, e.Now, e.Floor, e.Check, len(e.Commands))
}

// dropEmptySpecs makes a decoded entry comparable with the one that was encoded.
func dropEmptySpecs(e *Entry) {
	e.raw, e.ends = nil, nil
	for i := range e.Commands {
		if len(e.Commands[i].Specs) == 0 {
			e.Commands[i].Specs = nil
		}
	}
}

func (r *storyRunner) list(t testing.TB, d *datadriven.TestData, b *strings.Builder) {
	limit := 100
	prefix := ""
	after := ""
	show := printLock
	for _, arg := range d.CmdArgs {
		switch value := strings.Join(arg.Vals, ","); arg.Key {
		case "prefix":
			prefix = value
		case "after":
			after = value
		case "limit":
			limit = int(parseNumber(t, value, ""))
		case "count":
			show = countLock
		}
	}
	page, more := r.s.View().Locks(prefix, after, limit)
	for _, l := range page {
		show(b, l)
	}
	fmt.Fprintf(b, "more: %v\n", more)
}

func (r *storyRunner) session(t testing.TB, d *datadriven.TestData, b *strings.Builder) {
	limit := 100
	if len(d.CmdArgs) > 1 {
		limit = int(parseNumber(t, d.CmdArgs[1].Vals[0], ""))
	}
	printSessionView(b, r.s.View().Brief().Session(api.SessionID(parseNumber(t, d.CmdArgs[0].Key, "s")), limit))
}

func (r *storyRunner) lookup(t testing.TB, d *datadriven.TestData, b *strings.Builder) {
	c := parseCommand(t, d.CmdArgs[0].Key+" close "+strings.ReplaceAll(d.Input, "\n", " "))
	o, found := r.s.Lookup(c.Key())
	fmt.Fprint(b, map[Found]string{NotFound: "not found", Completed: "answered: ", Parked: "parked: "}[found])
	if found != NotFound {
		printResult(b, &o.Result, r.s.Applied())
	}
	b.WriteByte('\n')
}
