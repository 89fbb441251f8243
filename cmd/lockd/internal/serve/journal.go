package serve

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/statelog"
)

// insideDir reports whether file is inside dir. Neither has to exist.
func insideDir(file, dir string) bool {
	if file == "" {
		return false
	}
	below, err := filepath.Rel(dir, file)
	return err == nil && filepath.IsLocal(below)
}

// checkJournal returns an error if a regular file exists and is not a journal.
func checkJournal(path string) error {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil // the open will report any error
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	// The first line is enough.
	err = statelog.Load(io.LimitReader(file, 64), func(statelog.Entry) error { return io.EOF })
	if err == io.EOF || err == nil && info.Size() == 0 {
		return nil
	}
	return fmt.Errorf("%s exists and is not a journal: choose another file", path)
}

const (
	// journalQueue is how many entries can wait to be written.
	journalQueue = 1024
	// journalPause is how long the node waits, once, for a blocked file. Waiting longer would let a
	// hung disk stall the node, and with a leader the whole cluster.
	journalPause = time.Second
)

// openJournal makes the node append the hash of each state to a file, unless path is "". Entries
// are written promptly but not fsynced. The first error is logged and ends the journal. Call stop
// after closing the node.
func openJournal(path string, c *cluster.Config) (stop func(), err error) {
	if path == "" {
		return func() {}, nil
	}
	if err := checkJournal(path); err != nil {
		return nil, cli.Usagef("--journal: %w", err)
	}
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, cli.Usagef("--journal: %w", err)
	}
	j := &journal{
		to: file, entries: make(chan statelog.Entry, journalQueue), stop: make(chan struct{}), stopped: make(chan struct{}),
		log: c.Logger.With("file", path),
	}
	c.Wiring.Journal = j.add
	go func() { j.run(); _ = file.Close() }()
	return j.close, nil
}

// A journal is written by its own goroutine.
type journal struct {
	to      io.Writer
	entries chan statelog.Entry
	ended   atomic.Bool // after an error
	stop    chan struct{}
	stopped chan struct{}
	log     *slog.Logger
}

// add queues an entry, blocking for at most journalPause. Only one goroutine calls it.
func (j *journal) add(at fsm.Check) {
	if j.ended.Load() {
		return
	}
	entry := statelog.Entry{Index: uint64(at.Index), Hash: at.Hash}
	select {
	case j.entries <- entry:
		return
	default:
	}
	timer := time.NewTimer(journalPause)
	defer timer.Stop()
	select {
	case j.entries <- entry:
	case <-timer.C:
		j.end(fmt.Errorf("timed out after %v", journalPause))
	}
}

func (j *journal) end(why error) {
	if !j.ended.Swap(true) {
		j.log.Error("cannot write the journal; no longer writing it", "error", why)
	}
}

func (j *journal) run() {
	defer close(j.stopped)
	for {
		select {
		case entry := <-j.entries:
			j.write(entry)
		case <-j.stop:
			for len(j.entries) > 0 {
				j.write(<-j.entries)
			}
			return
		}
	}
}

func (j *journal) write(entry statelog.Entry) {
	if j.ended.Load() {
		return
	}
	if err := entry.Write(j.to); err != nil {
		j.end(err)
	}
}

// close writes the queued entries, waiting at most journalPause.
func (j *journal) close() {
	close(j.stop)
	select {
	case <-j.stopped:
	case <-time.After(journalPause):
	}
}
