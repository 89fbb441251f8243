// Package backup is the format of backups: a line about where the state comes from, and a snapshot of the lock machine.
//
//	lockd-backup VERSION CRC {"cluster_id":"...","node":"...","saved_at":"..."}
//	lockdsnp...
//
// VERSION is fsm.FormatVersion. CRC is the CRC-32C of the JSON, in hexadecimal digits; the snapshot has its own. `head -1 FILE` shows the line.
package backup

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

const (
	magic = "lockd-backup"
	// originSizeMax bounds the first line.
	originSizeMax = 4096
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// An Origin says where a backup comes from.
type Origin struct {
	ClusterID string    `json:"cluster_id"`
	Node      string    `json:"node"`
	SavedAt   time.Time `json:"saved_at"` // by that node's clock; for people alone
}

// Write writes a backup of a state.
func Write(to io.Writer, o Origin, state *fsm.View) error {
	if state.Unrestored() {
		return errors.New("this cluster waits for a backup, or has only a part of it: use that one, with an epoch greater than any with which it was restored")
	}
	line, err := json.Marshal(o)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(to, "%s %d %08x %s\n", magic, fsm.FormatVersion, crc32.Checksum(line, castagnoli), line); err != nil {
		return err
	}
	_, err = state.WriteTo(to)
	return err
}

// Read reads a whole backup and checks it. The error says what is wrong with the file; it wraps fsm.ErrCorrupt if that is damaged, incomplete
// or no backup, and fsm.ErrFormat if another build of lockd is needed to read it.
func Read(from io.Reader) (o Origin, state *fsm.State, err error) {
	r := bufio.NewReaderSize(from, originSizeMax)
	line, err := r.ReadSlice('\n')
	if err != nil {
		return o, nil, fmt.Errorf("this is no backup of lockd (%w)", fsm.ErrCorrupt)
	}
	var format uint64
	var sum uint32
	text := string(line)
	if n, _ := fmt.Sscanf(text, magic+" %d %x {", &format, &sum); n < 1 {
		return o, nil, fmt.Errorf("this is no backup of lockd (%w)", fsm.ErrCorrupt)
	}
	if err := fsm.CheckFormat(format); err != nil {
		return o, nil, fmt.Errorf("backup: %w: restore it with the build that saved it", err)
	}
	content, exact := strings.CutPrefix(strings.TrimSuffix(text, "\n"), fmt.Sprintf("%s %d %08x ", magic, fsm.FormatVersion, sum))
	if !exact || crc32.Checksum([]byte(content), castagnoli) != sum || json.Unmarshal([]byte(content), &o) != nil {
		return o, nil, fmt.Errorf("the first line of the backup is damaged (%w)", fsm.ErrCorrupt)
	}
	if state, err = fsm.Restore(r); err != nil {
		return o, nil, fmt.Errorf("backup of cluster %s: %w", o.ClusterID, err)
	}
	return o, state, nil
}

// Keys returns the keys that clients of etcd have written for good, as requests that write them again. Keys with a lease end with the
// sessions, placeholders belong to the lock machine, and a place in a queue means nothing without that.
func Keys(state *fsm.State) (requests []string, keys int) {
	var batch keyspace.Request
	size := 0
	flush := func() {
		if len(batch.Txn.Then) > 0 {
			requests = append(requests, string(fsm.AppendKeyspaceRequest(nil, &batch)))
		}
		batch, size = keyspace.Request{Kind: keyspace.Transact}, 0
	}
	flush()
	state.View().Keyspace().Pairs(func(p *keyspace.Pair) bool {
		if p.Lease != 0 || p.Use == keyspace.Placeholder || p.Use == keyspace.Queued {
			return true
		}
		if len(batch.Txn.Then) >= keyspace.OpsMax || size+len(p.Key)+len(p.Value) > batchSizeMax {
			flush()
		}
		size += len(p.Key) + len(p.Value) + pairOverhead
		keys++
		batch.Txn.Then = append(batch.Txn.Then, keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: p.Key}, Value: p.Value})
		return true
	})
	flush()
	return requests, keys
}

const (
	// batchSizeMax is half of what a request may have. A single pair can be larger.
	batchSizeMax = fsm.KeyspaceSizeMax / 2
	// pairOverhead is more than the encoding of an operation adds.
	pairOverhead = 64
)
