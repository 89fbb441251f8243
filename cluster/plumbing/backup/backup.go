// Package backup implements the backup format: a header line that describes the origin, followed by
// a snapshot of the state machine without its credentials (fsm.View.WriteBackup).
//
//	lockd-backup VERSION CRC {"cluster_id":"...","node":"...","saved_at":"..."}
//	lockdsnp...
//
// VERSION is api.FormatVersion. CRC is the hexadecimal CRC-32C of the JSON; the snapshot has its
// own checksum. `head -1 FILE` prints the header. A backup of an earlier format is converted as it
// is read.
//
// # Safety
//
// Invariant: a restored cluster issues higher tokens than the lost one did, and grants nothing that
// a client of the lost one might still hold.
//
// Assumptions:
//
//   - The target is a new cluster, or was forced and is empty. Enforced by fsm/restore.go, and for
//     a cluster's own backup by cluster/operator.go.
//   - A new cluster grants nothing once it has been offered a backup, even an unreadable one.
//     Enforced by cluster/operator.go.
//   - Its feature level is at least the backup's. Enforced by cluster/operator.go.
//   - Each command of a restore applies once and in order, and no client is served in between.
//     Enforced by the nonces of [Recovery], which fsm/restore.go checks.
//   - Each hold in the backup ends within the grace period or is carried. Enforced by [PlanOf].
//   - The lost cluster has stopped, the new one has granted nothing, and what was acquired or
//     extended after the backup ends within the grace period. Left to the user: "After a restore"
//     in docs/reference/disasters.md.
//   - The new cluster's clocks are not behind the lost one's, or the minimum token covers the
//     difference. Left to the user: "The tokens that were issued after the backup" in
//     docs/reference/disasters.md.
package backup

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"iter"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

const (
	magic = "lockd-backup"
	// originSizeMax limits the size of the header line.
	originSizeMax = 4096
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// An Origin describes where a backup was taken.
type Origin struct {
	ClusterID string    `json:"cluster_id"`
	Node      string    `json:"node"`
	SavedAt   time.Time `json:"saved_at"` // that node's wall-clock time; informational only
	// BootstrapWaitMS is the cluster's BootstrapWait, or 0 if unknown. Its clients can have taken
	// leases of that length since the backup, which a restore must outlast: see [Origin.Cover].
	BootstrapWaitMS int64 `json:"bootstrap_wait_ms,omitempty"`
}

// Write writes a backup of state. It fails if the cluster is still waiting to be restored.
func Write(to io.Writer, o Origin, state *fsm.View) error {
	if state.Unrestored() {
		return errors.New("this cluster has not been fully restored: use its original backup")
	}
	line, err := json.Marshal(o)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(to, "%s %d %08x %s\n", magic, uint32(api.FormatVersion), crc32.Checksum(line, castagnoli),
		line); err != nil {
		return err
	}
	_, err = state.WriteBackup(to)
	return err
}

// Read reads and verifies a whole backup, of this format or an earlier one. The error wraps
// api.ErrCorrupt if the file is corrupt, truncated or not a backup, api.ErrFormat if it requires a
// different build of lockd, fsmbug.Err if it is intact but cannot be restored, and ErrUncarried if
// the state would lack a hold.
func Read(from io.Reader) (Origin, *fsm.State, error) {
	b, err := Decode(from)
	if err == nil {
		err = b.CheckDropped(nil)
	}
	if err != nil {
		return b.Origin, nil, err
	}
	return b.Origin, b.State, nil
}

// A Backup is a decoded backup.
type Backup struct {
	Origin Origin
	State  *fsm.State
	// Conversion is nil unless the backup has an earlier format.
	Conversion *fsm.Conversion
}

// Decode is like Read, but accepts holds that cannot be carried. Call CheckDropped before restoring
// the result.
func Decode(from io.Reader) (b Backup, err error) {
	r := bufio.NewReaderSize(from, originSizeMax)
	var format uint64
	if b.Origin, format, err = readOrigin(r); err != nil {
		return b, err
	}
	if format == api.FormatVersion {
		b.State, err = fsmbug.Restore(r)
	} else {
		err = b.convert(r)
	}
	switch {
	case errors.Is(err, api.ErrLevel): // its own advice is for a node among upgraded ones
		return b, fmt.Errorf("the backup of cluster %s is above feature level %d, so %w: "+
			"install the version that saved it", b.Origin.ClusterID, api.LevelLatest, api.ErrLevel)
	case errors.Is(err, api.ErrFormat):
		return b, fmt.Errorf("backup of cluster %s: %w: %s", b.Origin.ClusterID, err, adviceFormat)
	case err != nil:
		return b, fmt.Errorf("backup of cluster %s: %w", b.Origin.ClusterID, err)
	}
	return b, nil
}

const adviceFormat = "keep it, and restore it with the build that saved it"

// ReadOrigin reads and verifies only the first line of a backup. The errors are those of Read.
func ReadOrigin(from io.Reader) (Origin, error) {
	o, _, err := readOrigin(bufio.NewReaderSize(from, originSizeMax))
	return o, err
}

// readOrigin reads the first line, of this format or an earlier one.
func readOrigin(r *bufio.Reader) (o Origin, format uint64, err error) {
	line, err := r.ReadSlice('\n')
	if _, isFileError := errors.AsType[*fs.PathError](err); isFileError { // as for a directory
		return o, 0, err
	}
	if err != nil {
		return o, 0, fmt.Errorf("not a lockd backup (%w)", api.ErrCorrupt)
	}
	var sum uint32
	text := string(line)
	if n, _ := fmt.Sscanf(text, magic+" %d %x {", &format, &sum); n < 1 {
		return o, 0, fmt.Errorf("not a lockd backup (%w)", api.ErrCorrupt)
	}
	if err := api.CheckFormat(format); err != nil && !fsm.IsEarlierBackup(format) {
		return o, 0, fmt.Errorf("backup: %w: %s", err, adviceFormat)
	}
	content, exact := strings.CutPrefix(strings.TrimSuffix(text, "\n"), fmt.Sprintf("%s %d %08x ", magic, format, sum))
	if !exact || crc32.Checksum([]byte(content), castagnoli) != sum || json.Unmarshal([]byte(content), &o) != nil {
		return o, 0, fmt.Errorf("the first line of the backup is damaged (%w)", api.ErrCorrupt)
	}
	return o, format, nil
}

// Detect reports whether from begins like a backup of any format version. It verifies nothing.
func Detect(from io.Reader) bool {
	var start [len(magic)]byte
	_, err := io.ReadFull(from, start[:])
	return err == nil && string(start[:]) == magic
}

// keptPairs yields the persistent keys written by etcd clients. It omits leased keys, which end
// with the sessions, and placeholders and queued keys, which are meaningless without the locks that
// they refer to.
func keptPairs(state *fsm.State) iter.Seq[*keyspace.Pair] {
	return func(yield func(*keyspace.Pair) bool) {
		state.View().Keyspace().Pairs(func(p *keyspace.Pair) bool {
			return p.Lease != 0 || p.Use == keyspace.Placeholder || p.Use == keyspace.Queued || yield(p)
		})
	}
}

// Keys returns encoded requests that recreate the persistent keys written by etcd clients.
func Keys(state *fsm.State) (requests []string) {
	var batch keyspace.Request
	size := 0
	flush := func() {
		if len(batch.Txn.Then) > 0 {
			requests = append(requests, string(fsm.AppendKeyspaceRequest(nil, &batch)))
		}
		batch, size = keyspace.Request{Kind: keyspace.Transact}, 0
	}
	flush()
	for p := range keptPairs(state) {
		if len(batch.Txn.Then) >= keyspace.OpsMax || size+len(p.Key)+len(p.Value) > batchSizeMax {
			flush()
		}
		size += len(p.Key) + len(p.Value) + pairOverhead
		batch.Txn.Then = append(batch.Txn.Then, keyspace.Op{
			Kind: keyspace.Put, Interval: keyspace.Interval{Key: p.Key}, Value: p.Value,
		})
	}
	flush()
	return requests
}

const (
	// batchSizeMax is half the request size limit. A single pair can exceed it.
	batchSizeMax = api.KeyspaceSizeMax / 2
	// pairOverhead is an upper bound on the encoding overhead of one operation.
	pairOverhead = 64
)
