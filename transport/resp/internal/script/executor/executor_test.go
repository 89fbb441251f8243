//go:build linux

package executor

import (
	"bufio"
	"bytes"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
)

// startWorker starts a worker with a custom clock. run returns a script's measured time.
func startWorker(t *testing.T, clock func() time.Duration) (run func(text string) *frame.Result) {
	in, toWorker := io.Pipe()
	fromWorker, out := io.Pipe()
	t.Cleanup(func() { _ = toWorker.Close() })
	go Serve(in, out, "", clock)
	from := bufio.NewReader(fromWorker)
	_, _, err := frame.Read(from)
	require.NoError(t, err)
	return func(text string) *frame.Result {
		t.Helper()
		if _, err := toWorker.Write(frame.Append(nil, 1, &frame.Script{Sum: text, Text: text})); err != nil {
			t.Fatal(err)
		}
		_, m, err := frame.Read(from)
		require.NoError(t, err)
		return m.(*frame.Result)
	}
}

// A script whose reply is too large is charged for its time, too.
func TestTimeOfLargeReply(t *testing.T) {
	var reads atomic.Int64
	run := startWorker(t, func() time.Duration { return time.Duration(reads.Add(1)) * time.Millisecond })
	if r := run("return string.rep('x', 1100000)"); r.Outcome != frame.Failed || r.Took <= 0 {
		t.Errorf("outcome %d after %v: %s", r.Outcome, r.Took, r.Text)
	}
}

// A script is not charged for what the worker has done before it.
func TestTimeBetweenScripts(t *testing.T) {
	var now atomic.Int64
	run := startWorker(t, func() time.Duration { return time.Duration(now.Load()) })
	run("return 1")
	now.Store(int64(time.Second))
	if r := run("return 2"); r.Took != 0 {
		t.Errorf("it is charged for %v", r.Took)
	}
}

// The script before it, whose reply is costly to send, can be another identity's.
func TestTimeOfEarlierReply(t *testing.T) {
	var in []byte
	for _, text := range []string{"return string.rep('x', 500000)", "return 1"} {
		in = frame.Append(in, 1, &frame.Script{Sum: text, Text: text})
	}
	out := new(costlyPipe)
	Serve(bytes.NewReader(in), out, "", func() time.Duration { return time.Duration(out.spent.Load()) })
	from := bufio.NewReader(&out.written)
	var last frame.Message
	for range 3 { // Ready and two results
		var err error
		_, last, err = frame.Read(from)
		require.NoError(t, err)
	}
	if took := last.(*frame.Result).Took; took != 0 {
		t.Errorf("it is charged for %v", took)
	}
}

// A costlyPipe takes a nanosecond of CPU time per byte.
type costlyPipe struct {
	written bytes.Buffer
	spent   atomic.Int64
}

func (p *costlyPipe) Write(b []byte) (int, error) {
	p.spent.Add(int64(len(b)))
	return p.written.Write(b)
}
