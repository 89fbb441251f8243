//go:build linux || darwin

package local

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime/debug"

	"github.com/lockd-io/lockd/fsm"
)

// theTerm is the only term: there are no elections.
const theTerm fsm.Term = 1

var errDiverged = errors.New("the lock machine of another process has come to another result: is it of another version?")

// A replica is this process's copy of the lock machine. One goroutine at a time uses it.
type replica struct {
	dir     string
	control *control
	log     *logFile // nil while the process is idle
	at      uint64   // position after the last record that was applied
	state   *fsm.State
	homes   homes
	entry   fsm.Entry // reused
	body    []byte    // reused
	// applied gets the outcomes of each entry, resumed is called before a session changes its home, and
	// restored when entries were skipped.
	applied  func(by writer, outcomes []fsm.Outcome)
	resumed  func(by writer, id fsm.SessionID, i fsm.Incarnation)
	restored func()
	// background runs what nobody has to wait for.
	background func(func())
}

// advance applies every record. The order lock is held.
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

// catchUp applies the records that are in logs. They never change, so that it needs no lock.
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
		limit, next := r.control.flushed.Load(), uint64(0) // before it is asked whether the log has ended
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

// open goes on with the log that begins at a position, or with the newest, if that is gone. If this
// process has missed records before it, it takes the state from the log's beginning.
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
	r.rest()
	r.log = next
	if r.state != nil && r.at >= start {
		return nil
	}
	state, h, err := next.beginning()
	if err != nil {
		return err
	}
	r.at, r.state, r.homes = start, state, h
	r.restored()
	return nil
}

// rest closes the log, so that an idle process keeps no old one on the disk.
func (r *replica) rest() {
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
	outcomes := r.state.Apply(r.state.Applied()+1, theTerm, &r.entry)
	r.at += size
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind != fsm.OutcomeResponse || o.Result.Status != fsm.StatusOK {
			continue
		}
		switch c := &r.entry.Commands[o.Pos]; c.Op {
		case fsm.OpOpen:
			r.homes[o.Result.Session] = by
		case fsm.OpResume:
			r.resumed(by, c.Session, o.Result.Incarnation)
			r.homes[c.Session] = by
		}
	}
	r.applied(by, outcomes)
	return nil
}

// append publishes an entry with the commands of these calls. The order lock is held, and every record
// is applied. On an error nothing was appended.
func (r *replica) append(calls []*call) error {
	b := fsm.AppendEntryHeader(r.body)
	for _, a := range calls {
		b = append(b, a.body...)
	}
	b = fsm.SealEntry(b, theTerm, machineTime(), r.state.Chain(), len(calls)) // the clock is read last
	r.body = b
	if r.at+recordSize(len(b)) > r.log.end() {
		if err := r.replaceLog(); err != nil {
			return err
		}
	}
	r.control.token.Store(uint64(r.state.LastToken()))
	return r.control.append(r.log, b)
}

// applyOwn applies the entry that append has published. The order lock is no longer needed.
func (r *replica) applyOwn() error {
	return r.apply(r.control.me, r.body, recordSize(len(r.body)))
}
