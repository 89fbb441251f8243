// Package statelog defines the journal that `lockd serve --journal` writes: a hash of the node's
// state at each log index. Tests compare the nodes' journals to detect divergence.
package statelog

import (
	"bufio"
	"fmt"
	"io"
)

// An Entry is a replica's state after applying the log entry at Index, as a hash of all outcomes so
// far.
type Entry struct {
	Index uint64
	Hash  uint64
}

// Write appends the entry to a journal, as a line of text.
func (e Entry) Write(w io.Writer) error {
	_, err := fmt.Fprintf(w, "%d %016x\n", e.Index, e.Hash)
	return err
}

// Load reads a replica's journal, which spans restarts. It ignores an incomplete last line.
// Any other malformed line is an error.
func Load(r io.Reader, each func(Entry) error) error {
	lines := bufio.NewReader(r)
	for n := 1; ; n++ {
		line, err := lines.ReadString('\n')
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		var e Entry
		if _, err := fmt.Sscanf(line, "%d %x\n", &e.Index, &e.Hash); err != nil {
			return fmt.Errorf("line %d: %q: %w", n, line, err)
		}
		if err := each(e); err != nil {
			return err
		}
	}
}
