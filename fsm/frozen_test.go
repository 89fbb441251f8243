package fsm

import (
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestStoriesAreFrozen pins what storybooks do not print, but two builds in one cluster must agree
// on: the encoding of entries, outcomes and snapshots, the hash chain, and the steps, which decide
// where an entry stops. Rewrite a line only if its storybook has changed. Any other difference
// needs a feature level.
func TestStoriesAreFrozen(t *testing.T) {
	datadriven.RunTest(t, "testdata/frozen.txt", func(t *testing.T, d *datadriven.TestData) string {
		var b strings.Builder
		for _, book := range strings.Fields(d.Input) {
			fmt.Fprintf(&b, "%-16s %s\n", book, digest(t, "story/"+book+".txt"))
		}
		return b.String()
	})
}

func digest(t *testing.T, book string) string {
	s, term, steps := NewAt(LevelFirst), Term(1), 0
	log, snapshots := crc32.NewIEEE(), crc32.NewIEEE()
	datadriven.RunTest(t, book, func(t *testing.T, d *datadriven.TestData) string {
		if d.Cmd != "entry" {
			return d.Expected
		}
		var e Entry
		e, term, _ = parseEntry(t, d, s.Now(), term)
		for _, o := range s.Apply(s.Applied()+1, term, &e) {
			log.Write(AppendOutcome(nil, &o))
		}
		log.Write(encodeEntry(&e))
		snapshots.Write(snapshot(t, s))
		steps += s.Steps()
		return d.Expected
	})
	return fmt.Sprintf("chain %016x, log %08x, snapshots %08x, %d steps",
		s.Chain().Hash, log.Sum32(), snapshots.Sum32(), steps)
}
