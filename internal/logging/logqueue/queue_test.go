package logqueue

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/slogtest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// A pipe is a log that stalls while it is full.
type pipe struct {
	mu    sync.Mutex // guards lines
	lines []string
	full  chan struct{} // closed when a reader arrives
}

func (p *pipe) Write(text []byte) (int, error) {
	<-p.full
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, string(text))
	return len(text), nil
}

func text(p *pipe) *slog.Logger {
	return New(slog.New(slog.NewTextHandler(p, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}})))
}

// While the log stalls, logging does not block. Queued lines arrive in order, and dropped ones are
// counted at the gap, even at the end.
func TestFullLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipe{full: make(chan struct{})}
		l := text(p)
		l.Info("first")
		synctest.Wait() // it is being written
		for i := range linesMax + 3 {
			l.Info("line", "i", i)
		}
		if n := Dropped(l.With("a", 1)); n != 3 {
			t.Errorf("%d dropped", n)
		}
		start := time.Now()
		Flush(l)
		if took := time.Since(start); took != flushMax {
			t.Errorf("Flush took %v", took)
		}
		start = time.Now()
		Flush(l)
		if time.Since(start) > 0 {
			t.Error("the next Flush waits, too")
		}
		close(p.full)
		synctest.Wait()
		l.Info("last")
		Flush(l)
		if len(p.lines) != linesMax+3 {
			t.Fatalf("%d lines", len(p.lines))
		}
		for i, line := range p.lines[1 : linesMax+1] {
			if want := fmt.Sprintf("level=INFO msg=line i=%d\n", i); line != want {
				t.Fatalf("%q is not %q", line, want)
			}
		}
		if line := p.lines[linesMax+1]; !strings.HasPrefix(line, "level=WARN msg=\"lines are missing") ||
			!strings.HasSuffix(line, " lines=3\n") {
			t.Errorf("got %v; want a warning about 3 missing lines", line)
		}
		if line := p.lines[linesMax+2]; line != "level=INFO msg=last\n" {
			t.Errorf("got %v; want %v", line, "level=INFO msg=last\n")
		}
	})
}

// A line that the log rejects counts as dropped.
func TestClosedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		require.NoError(t, reader.Close())
		l := New(slog.New(slog.NewTextHandler(writer, nil)))
		l.Info("first")
		l.Info("second")
		Flush(l)
		assert.EqualValues(t, 2, Dropped(l))
	})
}

// The handler meets slog's contract for attributes, groups and resolved values.
func TestHandler(t *testing.T) {
	var out bytes.Buffer
	l := New(slog.New(slog.NewJSONHandler(&out, nil)))
	err := slogtest.TestHandler(l.Handler(), func() []map[string]any {
		Flush(l)
		var all []map[string]any
		for d := json.NewDecoder(&out); d.More(); {
			m := map[string]any{}
			require.NoError(t, d.Decode(&m))
			all = append(all, m)
		}
		return all
	})
	assert.NoError(t, err)
}

type counter struct{ n int }

func (c *counter) LogValue() slog.Value { return slog.IntValue(c.n) }

// A value is logged as it was during the call, even if it changes before it is written.
func TestValuesOfTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipe{full: make(chan struct{})}
		l, c := text(p), &counter{1}
		ctx, cancel := context.WithCancel(t.Context())
		l.WithGroup("g").InfoContext(ctx, "m", "c", c, slog.Group("in", "c", c))
		c.n = 2
		cancel()
		close(p.full)
		Flush(l)
		if len(p.lines) != 1 || p.lines[0] != "level=INFO msg=m g.c=1 g.in.c=1\n" {
			t.Errorf("got %q; want the values at the time of the call", p.lines)
		}
	})
}

func TestNew(t *testing.T) {
	l := text(&pipe{})
	if New(l) != l || queueOf(New(l.With("a", 1))) != queueOf(l) {
		t.Error("a second queue")
	}
	for _, silent := range []*slog.Logger{New(nil), New(slog.New(slog.DiscardHandler))} {
		silent.Error("x")
		Flush(silent)
		if silent.Enabled(t.Context(), slog.LevelError) || Dropped(silent) != 0 {
			t.Error("not silent")
		}
	}
}

// Dropped lines of plain text are replaced by a line that counts them.
func TestFullWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipe{full: make(chan struct{})}
		w := NewWriter(p)
		fmt.Fprintln(w, "first")
		synctest.Wait() // it is being written
		for range linesMax + 3 {
			fmt.Fprintln(w, "line")
		}
		close(p.full)
		w.Flush()
		if last := p.lines[len(p.lines)-1]; !strings.HasPrefix(last, "lines are missing") ||
			!strings.HasSuffix(last, ": lines=3\n") {
			t.Errorf("got %q; want a line about 3 missing lines", last)
		}
	})
}

func TestWriter(t *testing.T) {
	var out bytes.Buffer
	w := NewWriter(&out)
	fmt.Fprintln(w, "a")
	fmt.Fprintln(w, "b")
	w.Flush()
	if out.String() != "a\nb\n" {
		t.Errorf("got %q; want %q", out.String(), "a\nb\n")
	}
}
