package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/test/kit"
)

// A corpus has everything that running the storybooks encodes.
type corpus struct {
	commands  [][]byte
	outcomes  [][]byte
	entries   [][]byte
	snapshots [][]byte
}

// collected is the result of collect, which runs only once. It must not be changed.
var collected *corpus

// collect runs the storybooks and keeps the bytes of all distinct commands, outcomes, entries and
// small snapshots. It leaves out the storybooks about limits, which only repeat the same bytes.
func collect(t testing.TB) *corpus {
	t.Helper()
	if collected != nil {
		return collected
	}
	books, err := filepath.Glob("../test/story/*.txt")
	if err != nil || len(books) == 0 {
		t.Fatal("no storybooks", err)
	}
	c := &corpus{}
	for _, book := range books {
		if strings.Contains(book, "sessions") || strings.Contains(book, "sweep") || strings.Contains(book, "mark") {
			continue
		}
		r := newStoryRunner()
		r.onEntry = func(_ api.Index, _ api.Term, e *Entry, out []api.Outcome) {
			c.add(e, out)
			if b := snapshot(t, r.s); len(b) < 4<<10 {
				c.snapshots = append(c.snapshots, b)
			}
		}
		datadriven.RunTestAny(t, book, func(t testing.TB, d *datadriven.TestData) string { return r.run(t, d) })
	}
	for _, list := range []*[][]byte{&c.commands, &c.outcomes, &c.entries, &c.snapshots} {
		slices.SortFunc(*list, bytes.Compare)
		*list = slices.CompactFunc(*list, bytes.Equal)
	}
	collected = c
	return c
}

func (c *corpus) add(e *Entry, out []api.Outcome) {
	if len(e.Commands) > 100 {
		return
	}
	valid := Entry{Term: e.Term, Now: e.Now, Check: Check{Index: 7, Hash: 1 << 60}}
	for i := range e.Commands {
		if r := e.Commands[i].Validate(api.LevelLatest); r.Status == 0 {
			c.commands = append(c.commands, api.AppendCommand(nil, &e.Commands[i]))
			valid.Commands = append(valid.Commands, e.Commands[i])
		}
	}
	for i := range out {
		c.outcomes = append(c.outcomes, api.AppendOutcome(nil, &out[i]))
	}
	c.entries = append(c.entries, encodeEntry(&valid))
}

// decodeCommand decodes one command from the front of src.
func decodeCommand(src []byte, c *api.Command) (n int, err error) {
	x := codec.Coder[string]{In: string(src), Reads: true}
	*c = api.Command{}
	api.CodeCommand(&x, c)
	if x.Bad {
		return 0, api.ErrCorrupt
	}
	return len(src) - len(x.In), nil
}

// TestCommandsRoundTrip: a decoded command encodes to the same bytes, and a truncated one is
// rejected.
func TestCommandsRoundTrip(t *testing.T) {
	frame := []byte{}
	all := slices.Clone(collect(t).commands)
	for _, b := range all {
		frame = append(frame, b...)
		var c api.Command
		n, err := decodeCommand(b, &c)
		if err != nil || n != len(b) {
			t.Fatalf("%x: %d of %d bytes, %v", b, n, len(b), err)
		}
		if again := api.AppendCommand(nil, &c); !bytes.Equal(again, b) {
			t.Fatalf("%+v\nis %x, was %x", c, again, b)
		}
		for cut := range b {
			if n, err := decodeCommand(b[:cut], &c); !errors.Is(err, api.ErrCorrupt) || n != 0 {
				t.Fatalf("%d of %x: %v", cut, b, err)
			}
		}
	}
	decoded, ends, err := DecodeCommands(frame, nil, nil)
	if err != nil || len(decoded) != len(all) {
		t.Fatalf("%d of %d commands, %v", len(decoded), len(all), err)
	}
	for i, end := range ends {
		if start := end - len(all[i]); !bytes.Equal(frame[start:end], all[i]) {
			t.Fatalf("command %d ends at %d", i, end)
		}
	}
	// DecodeCommands reuses the slice, and must overwrite every field.
	slices.Reverse(all)
	decoded, _, err = DecodeCommands(bytes.Join(all, nil), decoded[:0], nil)
	require.NoError(t, err)
	for i := range decoded {
		if again := api.AppendCommand(nil, &decoded[i]); !bytes.Equal(again, all[i]) {
			t.Fatalf("%+v\nis %x, was %x", decoded[i], again, all[i])
		}
	}
	_, _, err = DecodeCommands(append(frame, 0), nil, nil)
	require.ErrorIs(t, err, api.ErrCorrupt, "a frame with a trailing byte")
}

// TestSum: two commands have the same sum if they only differ in what they acknowledge and from
// which address they come. The sum in
// an entry is the same as the command's own.
func TestSum(t *testing.T) {
	sums := map[uint32]string{}
	for _, b := range collect(t).commands {
		var c api.Command
		if _, err := decodeCommand(b, &c); err != nil {
			t.Fatal(err)
		}
		c.Mark = 0
		c.Seen = 0
		c.Identity = ""
		content := string(api.AppendCommand(nil, &c))
		if other, known := sums[api.Sum(b)]; known && other != content {
			t.Fatalf("%x and %x have the same sum", other, content)
		}
		sums[api.Sum(b)] = content
		c.Mark = 1 << 40
		c.Seen = 77
		c.Identity = "another address"
		later := api.AppendCommand(nil, &c)
		if api.Sum(later) != api.Sum(b) {
			t.Fatalf("%x and %x have different sums", later, b)
		}
		var e Entry
		if err := DecodeEntry(encodeEntry(&Entry{Commands: []api.Command{{Op: api.OpRead}, c}}), &e); err != nil ||
			e.Sum(1) != api.Sum(b) || e.Sum(0) == e.Sum(1) {
			t.Fatalf("in an entry: %v", err)
		}
		for cut := range later {
			api.Sum(later[:cut])
		}
	}
}

// TestCommandsDecodeBounded: DecodeCommands accepts at most CommandsMax commands.
func TestCommandsDecodeBounded(t *testing.T) {
	one := api.AppendCommand(nil, &api.Command{Op: api.OpClose, Session: 1, Seq: 1})
	if all, _, err := DecodeCommands(bytes.Repeat(one, CommandsMax), nil, nil); err != nil || len(all) != CommandsMax {
		t.Fatalf("%d commands, %v", len(all), err)
	}
	_, _, err := DecodeCommands(bytes.Repeat(one, CommandsMax+1), nil, nil)
	require.ErrorIs(t, err, api.ErrCorrupt, "one more")
}

// TestOutcomesRoundTrip: a decoded outcome encodes to the same bytes, and a truncated one is
// rejected.
func TestOutcomesRoundTrip(t *testing.T) {
	for _, b := range collect(t).outcomes {
		var o api.Outcome
		n, err := api.DecodeOutcome(b, &o)
		if err != nil || n != len(b) {
			t.Fatalf("%x: %d of %d bytes, %v", b, n, len(b), err)
		}
		if again := api.AppendOutcome(nil, &o); !bytes.Equal(again, b) {
			t.Fatalf("%+v\nis %x, was %x", o, again, b)
		}
		for cut := range b {
			if n, err := api.DecodeOutcome(b[:cut], &o); !errors.Is(err, api.ErrCorrupt) || n != 0 {
				t.Fatalf("%d of %x: %v", cut, b, err)
			}
		}
	}
}

// TestEntriesRoundTrip: a decoded entry encodes to the same bytes. An entry that was cut off, or of
// which one bit has changed, is rejected.
func TestEntriesRoundTrip(t *testing.T) {
	var e Entry
	for _, b := range collect(t).entries {
		require.NoError(t, DecodeEntry(b, &e))
		if again := encodeEntry(&e); !bytes.Equal(again, b) {
			t.Fatalf("%+v\nis %x, was %x", e, again, b)
		}
		for i := 0; i < len(b); i += 1 + len(b)/kit.Size(1<<30, 256) {
			if err := DecodeEntry(b[:i], &e); !errors.Is(err, api.ErrCorrupt) {
				t.Fatalf("%d of %d bytes: %v", i, len(b), err)
			}
			damaged := slices.Clone(b)
			damaged[i] ^= 1 << (i % 8)
			if err := DecodeEntry(damaged, &e); !errors.Is(err, api.ErrCorrupt) {
				t.Fatalf("byte %d of %d changed: %v", i, len(b), err)
			}
		}
	}
}

// TestEntryIsStrict: an invalid entry is rejected even if its checksum is right.
func TestEntryIsStrict(t *testing.T) {
	read := api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 1, Lo: 2}}
	build := func(commands []api.Command, count int, now api.Instant) []byte {
		b := AppendEntryHeader([]byte("reused"))
		for i := range commands {
			b = api.AppendCommand(b, &commands[i])
		}
		return SealEntry(b, 3, now, 0, Check{4, 5}, count)
	}
	var e Entry
	require.NoError(t, DecodeEntry(build([]api.Command{read, read}, 2, 9), &e))
	dropEmptySpecs(&e)
	if want := (Entry{Term: 3, Now: 9, Check: Check{4, 5}, Commands: []api.Command{read, read}}); !reflect.DeepEqual(e,
		want) {
		t.Fatalf("got %+v; want %+v", e, want)
	}
	for name, b := range map[string][]byte{
		"fewer than counted": build([]api.Command{read}, 2, 9),
		"more than counted":  build([]api.Command{read, read}, 1, 9),
		"too many":           build(nil, CommandsMax+1, 9),
		"negative time":      build(nil, 0, -1),
		"another magic":      fixChecksum(append([]byte{0}, build(nil, 0, 9)[1:]...)),
		"half a header":      fixChecksum(build(nil, 0, 9)[:entryHeaderSize]),
		"an unknown op":      fixChecksum(append(build([]api.Command{}, 1, 9)[:entryHeaderSize], byte(opEnd()), 0, 0, 0, 0)),
	} {
		if err := DecodeEntry(b, &e); !errors.Is(err, api.ErrCorrupt) {
			t.Errorf("%s: got %v; want ErrCorrupt", name, err)
		}
	}
}

// fixChecksum replaces the last four bytes by the checksum of those before.
func fixChecksum(b []byte) []byte {
	if len(b) >= 4 {
		body := b[:len(b)-4]
		binary.LittleEndian.PutUint32(b[len(body):], crc32.Checksum(body, codec.Castagnoli))
	}
	return b
}

// TestSnapshotsRoundTrip: a restored state writes the same snapshot. A snapshot that was cut off,
// that is followed by something, or of which one bit has changed, is rejected.
func TestSnapshotsRoundTrip(t *testing.T) {
	for n, b := range collect(t).snapshots {
		s, err := Restore(bytes.NewReader(b))
		require.NoError(t, err)
		if !bytes.Equal(snapshot(t, s), b) {
			t.Fatal("a restored state writes another snapshot")
		}
		if _, err := Restore(bytes.NewReader(append(slices.Clone(b), 0))); !errors.Is(err, api.ErrCorrupt) {
			t.Fatalf("one byte more: %v", err)
		}
		for i := n % 7; i < len(b); i += 1 + len(b)/kit.Size(20, 4) {
			if _, err := Restore(bytes.NewReader(b[:i])); !errors.Is(err, api.ErrCorrupt) {
				t.Fatalf("%d of %d bytes: %v", i, len(b), err)
			}
			damaged := slices.Clone(b)
			damaged[i] ^= 1 << (i % 8)
			want := api.ErrCorrupt
			if i >= len(snapshotMagic) && i < len(snapshotMagic)+api.FormatSize {
				want = api.ErrFormat
			}
			if _, err := Restore(bytes.NewReader(damaged)); !errors.Is(err, want) {
				t.Fatalf("byte %d of %d changed: %v", i, len(b), err)
			}
		}
	}
}

// rewriteRecords splits a snapshot into its records, and joins what change makes of them.
func rewriteRecords(b []byte, change func([][]byte) [][]byte) []byte {
	head := len(snapshotMagic) + api.FormatSize
	var all [][]byte
	for rest := b[head : len(b)-4]; len(rest) > 0; {
		n := binary.LittleEndian.Uint32(rest)
		all = append(all, slices.Clone(rest[4:4+n]))
		rest = rest[4+n:]
	}
	out := slices.Clone(b[:head])
	all = change(all[:len(all)-1])
	for _, r := range append(all, binary.AppendUvarint([]byte{recordEnd}, uint64(len(all)))) {
		out = append(binary.LittleEndian.AppendUint32(out, uint32(len(r))), r...)
	}
	return fixChecksum(append(out, 0, 0, 0, 0))
}

// TestSnapshotIsStrict: a snapshot with a wrong content is rejected even if its checksum is right,
// as a bug in the writer would produce it.
func TestSnapshotIsStrict(t *testing.T) {
	b := snapshot(t, exampleState(t))
	if same := rewriteRecords(b, func(all [][]byte) [][]byte { return all }); !bytes.Equal(same, b) {
		t.Fatal("rewriteRecords changes the snapshot")
	}
	kinds := map[string]byte{
		"header": recordHeader, "session": recordSession,
		"lock": recordLock, "grant": recordGrant, "waiter": recordWaiter,
	}
	refused := func(name string, change func([][]byte) [][]byte) {
		t.Helper()
		if s, err := Restore(bytes.NewReader(rewriteRecords(b, change))); !errors.Is(err, api.ErrCorrupt) || s != nil {
			t.Errorf("%s: got %v; want ErrCorrupt and no state", name, err)
		}
	}
	for name, kind := range kinds {
		is := func(r []byte) bool { return r[0] == kind }
		refused("twice a "+name, func(all [][]byte) [][]byte {
			i := slices.IndexFunc(all, is)
			return slices.Insert(all, i, all[i])
		})
		refused("a longer "+name, func(all [][]byte) [][]byte {
			i := slices.IndexFunc(all, is)
			all[i] = append(all[i], 0)
			return all
		})
		refused("a shorter "+name, func(all [][]byte) [][]byte {
			i := slices.IndexFunc(all, is)
			all[i] = all[i][:len(all[i])-1]
			return all
		})
		if kind != recordWaiter { // a state may have none
			refused("no "+name, func(all [][]byte) [][]byte { return slices.DeleteFunc(all, is) })
		}
	}
	refused("an unknown record", func(all [][]byte) [][]byte { return append(all, []byte{recordEnd + 1}) })
	refused("an empty record", func(all [][]byte) [][]byte { return append(all, nil) })
	refused("a record above the size limit", func(all [][]byte) [][]byte {
		return append(all, make([]byte, recordSizeMax+1))
	})
}

// TestRestoreNeedsAMark: a session without a mark is rejected. Restore once looped forever on it,
// searching for a free slot in the window.
func TestRestoreNeedsAMark(t *testing.T) {
	s := exampleState(t)
	s.session(1).mark = 0
	_, err := Restore(bytes.NewReader(snapshot(t, s)))
	require.ErrorIs(t, err, api.ErrCorrupt)
}

// TestRestoreReportsTheReader: Restore returns the error of its reader.
func TestRestoreReportsTheReader(t *testing.T) {
	broken := errors.New("broken")
	b := snapshot(t, exampleState(t))
	for _, n := range []int{0, 3, len(b) / 2, len(b) - 2} {
		_, err := Restore(io.MultiReader(bytes.NewReader(b[:n]), failingReader{broken}))
		if !errors.Is(err, broken) {
			t.Errorf("after %d bytes: %v", n, err)
		}
	}
}

// TestSnapshotReportsTheWriter: WriteTo returns the error of its writer.
func TestSnapshotReportsTheWriter(t *testing.T) {
	broken := errors.New("broken")
	s := New()
	for i := range 2000 { // about 64 KiB, so that there are several writes
		s.Apply(api.Index(i+1), 1,
			&Entry{Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i)}, TTL: api.Second, Label: "label"}}})
	}
	size := len(snapshot(t, s))
	for _, limit := range []int{0, 1, size / 2, size - 1} {
		n, err := s.View().WriteTo(&limitedWriter{limit, broken})
		if !errors.Is(err, broken) || n > int64(limit) {
			t.Errorf("limit of %d bytes: %d written, %v", limit, n, err)
		}
	}
}

type failingReader struct{ err error }

func (f failingReader) Read([]byte) (int, error) { return 0, f.err }

// A limitedWriter fails after a number of bytes.
type limitedWriter struct {
	left int
	err  error
}

func (f *limitedWriter) Write(b []byte) (int, error) {
	n := min(len(b), f.left)
	f.left -= n
	if n < len(b) {
		return n, f.err
	}
	return n, nil
}

// The largest entry and the largest outcome can be decoded.
func TestDecodeAtLimits(t *testing.T) {
	full := Entry{Commands: slices.Repeat([]api.Command{{Op: api.OpRead}}, CommandsMax)}
	assert.NoError(t, DecodeEntry(encodeEntry(&full), &full), "a full entry")
	for _, row := range []struct {
		tokens int
		each   api.Token
		want   error
	}{{api.WritesMax - 1, 1 << 63, nil}, {api.WritesMax, 1, api.ErrCorrupt}} {
		o := api.Outcome{Kind: api.OutcomeEnded, Key: api.Key{Class: api.ClassNonce}, Result: api.Result{
			Status: api.StatusOK, Rest: api.Tokens(slices.Repeat(row.each.AppendTo(nil), row.tokens)),
		}}
		b := api.AppendOutcome(nil, &o)
		if n, err := api.DecodeOutcome(append(b, 0), &o); !errors.Is(err, row.want) || err == nil && n != len(b) {
			t.Errorf("%d tokens: %d of %d bytes, %v", row.tokens, n, len(b), err)
		}
	}
}

// opEnd returns the first op that this build does not know, which has no name.
func opEnd() api.Op {
	op := api.OpOpen
	for op.String() != fmt.Sprintf("op %d", op) {
		op++
	}
	return op
}

// TestOtherFormats: another build's entry or snapshot is rejected by its version, whatever follows,
// and never as corrupt.
func TestOtherFormats(t *testing.T) {
	check := func(what, version string, err error) {
		if !errors.Is(err, api.ErrFormat) || errors.Is(err, api.ErrCorrupt) ||
			!strings.Contains(err.Error(), "format version "+version+",") {
			t.Errorf("%s: %v, want a refusal of format version %s", what, err, version)
		}
	}
	entry := encodeEntry(&Entry{Commands: []api.Command{{Op: api.OpRead}}})
	entry[1], entry[len(entry)-5] = 99, 0xFF
	check("entry", "99", DecodeEntry(fixChecksum(entry), new(Entry)))
	for version, encoded := range map[string]string{
		"99":                                    "\x63abc",
		fmt.Sprint(api.FormatNumber, "-636261"): string(rune(api.FormatNumber)) + "abc",
	} {
		_, err := Restore(strings.NewReader(snapshotMagic + encoded))
		check("snapshot", version, err)
	}
	assert.NoError(t, api.CheckEncodedFormat(api.AppendFormat(nil)))
}
