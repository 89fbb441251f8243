//go:build linux || darwin

package local

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime/debug"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/blocker"
)

// fixedTerm is the only term: there are no elections.
const fixedTerm api.Term = 1

var errDiverged = errors.New("state diverged from another process; check that all run the same version")

// A replica is this process's copy of the state machine. It is not safe for concurrent use.
type replica struct {
	dir     string
	control *control
	log     *logFile // nil while the process is idle
	at      uint64   // position after the last applied record
	state   *fsm.State
	owners  sessionOwners
	entry   fsm.Entry // reused
	own     fsm.Entry // the entry in body; without commands if it must be decoded
	body    []byte    // reused
	// floorDue is when this process's entries need a new floor.
	floorDue api.Instant
	// applied receives each entry's outcomes. restored is called after entries were skipped.
	applied  func(by writer, outcomes []api.Outcome)
	restored func()
	// background runs a function asynchronously.
	background func(func())
}

// advance applies every record. The order lock is held, or no other process uses the directory.
func (r *replica) advance() error {
	if err := r.catchUp(); err != nil {
		return err
	}
	for r.at != r.control.published.Load() {
		if err := r.applyFirst(r.control.tail(r.at)); err != nil {
			return err
		}
	}
	return nil
}

// catchUp applies the records in the log files. They are immutable, so it needs no lock.
func (r *replica) catchUp() error {
	if r.log != nil && r.at >= r.control.flushed.Load() && r.control.current.Load() == r.log.start {
		return nil
	}
	return r.applyLogs()
}

func (r *replica) applyLogs() (err error) {
	defer readFault(debug.SetPanicOnFault(true), &err)
	if r.log == nil {
		if err := r.open(r.control.current.Load()); err != nil {
			return err
		}
	}
	for {
		limit, next := r.control.flushed.Load(), uint64(0) // load before checking whether the log has ended
		last := r.log.start
		ended := r.control.current.Load() != last
		if ended {
			limit, next = r.log.ended()
		}
		if r.at < last || r.at > r.log.end() {
			return fmt.Errorf("%w (%s lacks records)", errDamaged, r.log.file.Name())
		}
		for r.at < limit {
			if err := r.applyFirst(r.log.from(r.at)); err != nil {
				return err
			}
		}
		if !ended {
			return nil
		}
		if err := r.open(next); err != nil {
			return err
		}
		if r.log.start <= last {
			return fmt.Errorf("%w (no log follows %s)", errDamaged, logPath(r.dir, last))
		}
	}
}

// open switches to the log that starts at a position, or to the newest log if that one was removed.
// If this process has missed earlier records, it restores the log's snapshot.
func (r *replica) open(start uint64) error {
	next, err := openLog(r.dir, start)
	for errors.Is(err, fs.ErrNotExist) && start != r.control.current.Load() {
		start = r.control.current.Load()
		next, err = openLog(r.dir, start)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	if err != nil {
		return err
	}
	r.closeLog()
	r.log = next
	if r.state != nil && r.at >= start {
		return nil
	}
	state, h, err := next.snapshot()
	if err != nil {
		return err
	}
	r.at = start
	r.state = state
	r.owners = h
	r.restored()
	return nil
}

// closeLog closes the log, so that an idle process does not pin an old one on disk.
func (r *replica) closeLog() {
	if r.log != nil {
		r.log.close()
		r.log = nil
	}
}

// applyFirst applies the first of these records.
func (r *replica) applyFirst(records []byte) error {
	by, body, size, err := parseRecord(records)
	if err == nil {
		err = r.apply(by, body, size)
	}
	return err
}

func (r *replica) apply(by writer, body []byte, size uint64) error {
	if err := fsm.DecodeEntry(body, &r.entry); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	if check := r.entry.Check; check.Index > 0 {
		if own, known := r.state.ChainAt(check.Index); known && own != check.Hash {
			return errDiverged
		}
	}
	return r.applyDecoded(by, &r.entry, size)
}

func (r *replica) applyDecoded(by writer, e *fsm.Entry, size uint64) error {
	var outcomes []api.Outcome
	at := r.state.Applied() + 1
	e.TokensOnly = true // a reset stops all processes that know an earlier ID
	apply := func() {
		r.state.RecordRefusals()
		outcomes = r.state.Apply(at, fixedTerm, e)
		blocker.Add(r.state, outcomes)
	}
	if err := fsmbug.Applying(r.state, at, e, apply); err != nil {
		return fmt.Errorf("%w (use a fixed build, or stop all processes that use the directory, and move it aside)", err)
	}
	r.at += size
	//fault:token-not-recorded skip
	r.control.noteToken(uint64(r.state.LastToken())) // before any client has it
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind == api.OutcomeResponse && o.Result.Status == api.StatusOK {
			r.owners.noteOwner(e.Commands[o.Pos].Op, o.Result.Session, by)
		}
	}
	r.applied(by, outcomes)
	return nil
}

// append publishes an entry with the calls' commands. The order lock is held, and every record is
// applied. On error nothing was appended.
func (r *replica) append(calls []*call) error {
	b := fsm.AppendEntryHeader(r.body)
	for _, a := range calls {
		b = append(b, a.body...)
	}
	r.own.Commands = nil
	if len(calls) == 1 && calls[0].isDecoded {
		r.own.Commands = calls[0].decoded[:]
	}
	r.own.Term, r.own.Now = fixedTerm, r.control.machineTime() // the clock is read last
	r.own.Floor = r.nextFloor(r.own.Now)
	b = fsm.SealEntry(b, fixedTerm, r.own.Now, r.own.Floor, r.state.Chain(), len(calls))
	r.body = b
	if r.at+recordSize(len(b)) > r.log.end() {
		if err := r.replaceLog(); err != nil {
			return err
		}
	}
	//fault:own-grant-reclaimed skip
	r.control.noteCollected(r.state.Applied() + 1)
	return r.control.append(r.log, b)
}

// applyOwn applies the entry that append has published. The order lock is no longer needed.
func (r *replica) applyOwn() error {
	size := recordSize(len(r.body))
	if r.own.Commands == nil {
		return r.apply(r.control.me, r.body, size)
	}
	return r.applyDecoded(r.control.me, &r.own, size)
}
