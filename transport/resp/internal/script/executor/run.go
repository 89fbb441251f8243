package executor

import (
	"errors"
	"runtime/debug"
	"strings"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/interpreter"
)

// An execution is one run of a script.
type execution struct {
	*worker
	id    uint64
	names []string      // the keys that the node has sent, in order
	known []frame.Known // their state

	interactive bool          // the node serves requests
	needs       *frame.Result // otherwise, the reason why the run aborted
}

// A script that takes longer than longMin can leave a lot of garbage.
const longMin = 10 * time.Millisecond

// measured runs a script and measures its CPU time. After a long script it frees memory, so that
// the next script is not blamed for the garbage.
func (w *worker) measured(id uint64, m *frame.Script) *frame.Result {
	began := w.used // reading the clock is a system call, so one reading serves two scripts
	result := w.run(id, m)
	w.used = w.clock()
	if w.used-began > longMin {
		debug.FreeOSMemory()
		w.used = w.clock()
	}
	result.Took = w.used - began
	return result
}

// emptySum is the SHA-1 of the empty script, whose text looks as if the node had omitted it.
const emptySum = "da39a3ee5e6b4b0d3255bfef95601890afd80709"

// run runs or compiles a script.
func (w *worker) run(id uint64, m *frame.Script) *frame.Result {
	s, known := w.scripts[m.Sum]
	if !known {
		if m.Text == "" && m.Sum != emptySum {
			return &frame.Result{Outcome: frame.UnknownText}
		}
		var err error
		if s, err = interpreter.Compile(m.Text, m.Sum); err != nil {
			return &frame.Result{Outcome: frame.NotCompiled, Text: err.Error()}
		}
		if len(w.scripts) == cachedMax || w.sourceSize > cachedSourceMax {
			clear(w.scripts) // the node resends the ones still in use
			w.sourceSize = 0
		}
		w.sourceSize += len(m.Text)
		w.scripts[strings.Clone(m.Sum)] = s
	}
	if m.CompileOnly {
		return new(frame.Result)
	}
	x := &execution{worker: w, id: id, known: m.Known, names: make([]string, 0, len(m.Known)), interactive: m.Interactive}
	for _, key := range m.Keys[:len(m.Known)-len(m.Others)] {
		x.names = append(x.names, m.Prefix+key)
	}
	x.names = append(x.names, m.Others...)
	tx := data.Tx{Read: x.read, List: x.list, Clock: time.Now, Prefix: m.Prefix}
	reply, err := w.interpreter.Run(s, m.Keys, m.Arguments, func(args []string) (any, error) {
		if len(args) == 2 && strings.EqualFold(args[0], "select") {
			return tx.Select(args[1]), nil
		}
		return tx.Run(args...)
	})
	switch {
	case x.needs != nil:
		return x.needs
	case err != nil:
		return &frame.Result{Outcome: frame.Failed, Text: err.Error()}
	}
	return &frame.Result{
		Reply: reply, DidRead: tx.DidRead, ReadClock: tx.ReadClock, Changes: x.changes(&tx), Messages: tx.Messages,
	}
}

// position returns a key's index, or -1. It starts searching after last, since most scripts use
// their keys in order.
func (x *execution) position(name string, last int) int {
	for i := range x.names {
		if at := (last + 1 + i) % len(x.names); x.names[at] == name {
			return at
		}
	}
	return -1
}

func (x *execution) changes(tx *data.Tx) []frame.Change {
	all := tx.Changes()
	changes, last := make([]frame.Change, len(all)), -1
	for i := range all {
		last = x.position(all[i].Name, last)
		changes[i] = frame.Change{At: last, Change: all[i]}
	}
	return changes
}

var errAborted = errors.New("the node aborted the script")

var errNoName = data.Error("LOCKD this key cannot be a lock: its name is too long")

func (x *execution) read(name string) (data.Key, error) {
	if len(name) > frame.NameMax {
		return data.Key{}, errNoName
	}
	at := x.position(name, -1)
	if at < 0 && !x.interactive {
		x.needs = &frame.Result{Outcome: frame.NeedsKey, Text: name}
		return data.Key{}, errAborted
	}
	if at < 0 {
		a := x.ask(x.id, &frame.Request{Name: name})
		if a.Abort {
			return data.Key{}, errAborted
		}
		at = len(x.names)
		x.names, x.known = append(x.names, name), append(x.known, a.Known)
	}
	if k := &x.known[at]; k.Refusal != "" {
		return data.Key{}, data.Error(k.Refusal)
	}
	return x.known[at].Key, nil
}

func (x *execution) list(prefix string) ([]string, error) {
	if len(prefix) > frame.NameMax {
		return nil, errNoName
	}
	if !x.interactive {
		x.needs = &frame.Result{Outcome: frame.NeedsInteractive}
		return nil, errAborted
	}
	a := x.ask(x.id, &frame.Request{Name: prefix, List: true})
	switch {
	case a.Abort:
		return nil, errAborted
	case a.Refusal != "":
		return nil, data.Error(a.Refusal)
	}
	return a.Names, nil
}
