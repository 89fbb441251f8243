package machine

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/durable"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// Raft gives up the log and an older snapshot for each new one. If a bug made those unrestorable,
// no node could restart or join, and only the first restart would reveal it. So a node restores
// each snapshot while it writes it, and discards one that fails. It keeps serving, and its log
// grows. Raft sends followers only the snapshots that were kept.
//
// The next attempt is due when the next snapshot would be, so a bug costs no more CPU time than
// health. After a restart, the log that is replayed makes one due again.
//
// Checking the running state would need no second copy, but would miss a bug in the encoding, or in
// the rebuilding of an index.

// largeCopyRatio says when the restored copy is a noticeable part of the process: if the live heap
// is less than this many times the snapshot, which takes about eight times its size in memory.
const largeCopyRatio = 64

// A rejection records that a snapshot could not be restored.
type rejection struct {
	index api.Index
	why   error
}

// Unrestorable returns why the latest snapshot was discarded, or nil. It does not block.
func (m *Machine) Unrestorable() error {
	if r := m.rejected.Load(); r != nil {
		return r.why
	}
	return nil
}

// writeVerified writes a snapshot, and fails unless those bytes can be restored.
func (m *Machine) writeVerified(view *fsm.View, to io.Writer) error {
	err := fsmbug.Catch("writing a snapshot", func() error {
		defer makeRoom(view)()
		return durable.WriteVerified(to, func(w io.Writer) error {
			size, err := view.WriteTo(w)
			if err == nil {
				m.snapshotSize.Store(size) // even if it is discarded: see countEntry
			}
			return err
		}, m.Verify)
	})
	switch {
	case err == nil:
		m.rejected.Store(nil)
	case errors.Is(err, fsmbug.Err):
		err = fmt.Errorf("the snapshot at entry %d cannot be restored: %w", view.Applied(), err)
		if m.rejected.Swap(&rejection{view.Applied(), err}) == nil {
			m.Alarm("discarding snapshots and keeping the log, which will grow: run lockd doctor", "why", err)
		}
	}
	return err
}

// makeRoom prepares for a second copy of the state, and returns a function to call once that is
// garbage.
//
// The heap may grow to twice what the last collection found alive. Collecting first lets the copy
// use that room, instead of adding to it. Collecting afterwards keeps the copy from counting as
// alive, which would double the heap until the next collection. Both are skipped if the copy is
// small next to the rest of the process, so they never cost a program with a large heap much more
// than the restore does.
func makeRoom(snapshot io.WriterTo) (giveBack func()) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	small := sizeLimit(live[0].Value.Uint64() / largeCopyRatio)
	if _, err := snapshot.WriteTo(&small); err == nil {
		return func() {}
	}
	runtime.GC()
	return debug.FreeOSMemory
}

// A sizeLimit discards that many bytes and then fails, so a large snapshot is not encoded twice.
type sizeLimit int64

func (left *sizeLimit) Write(b []byte) (int, error) {
	*left -= sizeLimit(len(b))
	if *left < 0 {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}
