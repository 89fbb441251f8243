// Package fsmbug tells a bug in the state machine from damaged data.
//
// Damage affects one disk, and the remedy is to empty it. A bug affects every replica, because all
// apply the same bytes, and the remedy is a fixed build, which needs those disks. So a panic in
// package fsm, and an intact snapshot that it rejects, become errors that wrap [Err]. They are fit
// for a log: one line of bounded size, without secrets, proofs or stored values.
package fsmbug

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"runtime"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Err means that the state machine has failed on intact data.
var Err = errors.New("a bug in lockd, not damaged data")

const (
	// framesMax is how many calls of a stack are reported, which reaches Apply from most places.
	framesMax = 16
	// causeSizeMax bounds a panic's value or a rejection, which can quote a name.
	causeSizeMax = 500
	// intactSum is the CRC-32C of any bytes that are followed by their own, as a snapshot's are.
	intactSum = 0x48674bc7
)

// Catch calls f, and returns a panic as an error. what is the subject of its message.
func Catch(what string, f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %s panicked: %s; stack: %s", Err, what, cause(p), stack())
		}
	}()
	return f()
}

// Applying calls apply, which applies e to s, and returns a panic as an error that names the
// entry's commands and their clients. s is then partly modified, and must be discarded.
func Applying(s State, at api.Index, e *fsm.Entry, apply func()) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: entry %d panicked: %s; %s; stack: %s", Err, at, cause(p), describeEntry(s, e), stack())
		}
	}()
	apply()
	return nil
}

// Restore is like fsm.Restore. But if that panics on a snapshot whose checksum is right, or takes
// it for corrupt, the error wraps Err instead of api.ErrCorrupt.
func Restore(from io.Reader) (state *fsm.State, err error) {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	from = io.TeeReader(from, sum)
	err = Catch("restoring a snapshot", func() (err error) {
		state, err = fsm.Restore(from)
		return err
	})
	if !errors.Is(err, api.ErrCorrupt) && !errors.Is(err, Err) {
		return state, err
	}
	_, unreadable := io.Copy(io.Discard, from)
	intact := unreadable == nil && sum.Sum32() == intactSum
	switch panicked := errors.Is(err, Err); {
	case intact && !panicked:
		why := strings.TrimPrefix(err.Error(), api.ErrCorrupt.Error()+": ")
		return nil, fmt.Errorf("%w: an intact snapshot is rejected: %s", Err, cause(why))
	case !intact && panicked:
		return nil, fmt.Errorf("%w: snapshot checksum mismatch", api.ErrCorrupt)
	}
	return nil, err
}

// Verify restores a snapshot that this build has just written, so any error wraps Err.
func Verify(snapshot io.Reader) error {
	_, err := Restore(snapshot)
	//fault:unrestorable-snapshot-kept true
	if err == nil {
		return nil
	}
	if errors.Is(err, Err) {
		return err
	}
	return fmt.Errorf("%w: a new snapshot is rejected: %s", Err, cause(err))
}

func cause(v any) string {
	return fmt.Sprintf("%.*s", causeSizeMax, strings.ReplaceAll(fmt.Sprint(v), "\n", " "))
}

// stack lists the calls that led to a panic, innermost first. A deferred function calls it. It is
// not debug.Stack, which prints arguments, and a proof fits in one.
func stack() string {
	const skipped = 3 // runtime.Callers, this function and its caller
	var counters [framesMax]uintptr
	frames := runtime.CallersFrames(counters[:runtime.Callers(skipped, counters[:])])
	var calls []string
	for more := true; more; {
		var f runtime.Frame
		if f, more = frames.Next(); !strings.HasPrefix(f.Function, "runtime.") {
			calls = append(calls, fmt.Sprintf("%s (%s:%d)", path.Base(f.Function), path.Base(f.File), f.Line))
		}
	}
	return strings.Join(calls, " < ")
}
