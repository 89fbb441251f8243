//go:build linux

package testbed

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// The rig adds timestamped lines with these marks to a node's log.
const (
	markPrefix = "--- "
	startMark  = "life"  // the rig starts the process
	readyMark  = "ready" // the process reports that it has caught up with a leader
	endMark    = "over"  // the process has exited
)

func writeMark(log io.Writer, mark string) {
	fmt.Fprintf(log, "%s%s %s\n", markPrefix, mark, time.Now().Format(time.RFC3339Nano))
}

// A stdoutWriter copies a node's standard output to its log and marks when the node is ready,
// because the ready line of `lockd serve` has no timestamp.
type stdoutWriter struct{ log io.Writer }

func (l stdoutWriter) Write(line []byte) (int, error) {
	if strings.HasPrefix(string(line), "ready ") {
		writeMark(l.log, readyMark)
	}
	return l.log.Write(line)
}
