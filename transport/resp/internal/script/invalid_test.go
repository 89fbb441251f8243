//go:build linux

package script_test

import (
	"bufio"
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/scripttest"
)

// A node rejects any result that no script could have produced. It writes nothing and replaces the
// worker.
func TestInvalidResults(t *testing.T) {
	change := func(at int, c data.Change) frame.Message {
		return &frame.Result{Reply: "done", Changes: []frame.Change{{At: at, Change: c}}}
	}
	put := data.Change{Effect: data.Puts, Value: "v", NewExpiry: true}
	for name, m := range map[string]frame.Message{
		"a key that it was not sent":   change(2, put),
		"a lock of another client":     change(1, put),
		"deletes one of another":       change(1, data.Change{Effect: data.Deletes}),
		"twice":                        &frame.Result{Changes: []frame.Change{{Change: put}, {Change: put}}},
		"deletes what is not there":    change(0, data.Change{Effect: data.Deletes}),
		"a new key that keeps its end": change(0, data.Change{Effect: data.Puts, Value: "v"}),
		"a negative time": change(0,
			data.Change{Effect: data.Puts, Value: "v", NewExpiry: true, TTL: -time.Second}),
		"a value that is too long": change(0, data.Change{
			Effect: data.Puts, Value: strings.Repeat("x", 40<<10), NewExpiry: true,
		}),
		"a value that is damaged": change(0, data.Change{Effect: data.Puts, Value: "\x00list \"", NewExpiry: true}),
		"a large message":         &frame.Result{Reply: strings.Repeat("x", frame.SizeMax)},
		"another message":         new(frame.Ready),
		"needs keys all the time": &frame.Result{Outcome: frame.NeedsKey, Text: "mine"},
		"cannot be answered":      &frame.Result{Outcome: frame.NeedsInteractive},
		"a question among others": &frame.Request{Name: "mine"},
		"no message":              nil,
	} {
		t.Run(name, func(t *testing.T) {
			var started atomic.Int64
			r := script.NewRunner(script.Options{Start: func() (*script.Process, error) {
				started.Add(1)
				return scripttest.Serve(func(in io.Reader, out io.Writer) { respond(in, out, m) }), nil
			}})
			defer r.Close()
			c := newClient(r)
			c.keys["theirs"] = data.Key{Held: true, Foreign: true, Value: "lockd"}
			got := c.eval(context.Background(), "return 1", []string{"mine", "theirs"})
			if err, failed := got.(error); !failed || !strings.HasPrefix(err.Error(), "LOCKD ") {
				t.Errorf("the reply is %v", got)
			}
			if len(c.keys) != 1 || c.keys["theirs"].Value != "lockd" {
				t.Errorf("it has written %v", c.keys)
			}
			before := started.Load()
			c.eval(context.Background(), "return 1", nil)
			c.eval(context.Background(), "return 1", nil)
			if started.Load() == before {
				t.Error("the worker was not replaced")
			}
		})
	}
}

// respond is a worker that sends the same message for every script.
func respond(in io.Reader, out io.Writer, m frame.Message) {
	_, _ = out.Write(frame.Append(nil, 0, new(frame.Ready)))
	from := bufio.NewReader(in)
	for {
		id, _, err := frame.Read(from)
		if err != nil {
			return
		}
		answer := []byte{3, 0, 0, 0, 'x', 'y', 'z'}
		if m != nil {
			answer = frame.Append(nil, id, m)
		}
		if _, err := out.Write(answer); err != nil {
			return
		}
	}
}
