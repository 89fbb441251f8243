package cli

import (
	"bufio"
	"io"
	"text/tabwriter"
)

// A TableWriter aligns columns that are separated by tabs. It must be flushed.
type TableWriter struct {
	columns *tabwriter.Writer
	out     *bufio.Writer // tabwriter writes each cell, and each gap, with a call of its own
}

// Table returns a TableWriter that writes to out.
func Table(out io.Writer) TableWriter {
	buffered := bufio.NewWriter(out)
	return TableWriter{tabwriter.NewWriter(buffered, 0, 8, 2, ' ', 0), buffered}
}

func (t TableWriter) Write(p []byte) (int, error) { return t.columns.Write(p) }

// Flush writes the rows so far, and returns the first error of any write.
func (t TableWriter) Flush() error {
	if err := t.columns.Flush(); err != nil {
		return err
	}
	return t.out.Flush()
}
