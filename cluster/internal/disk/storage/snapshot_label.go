package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
)

// A snapshot begins with a label: a copy of the metadata that Raft keeps in meta.json, which has no
// checksum. A single flipped bit there could change a member's address, which the node would use
// and, as leader, send to other nodes with the snapshot. The label is part of the snapshot's
// contents, which are checksummed and replicated.

const (
	contentFile = "state.bin" // the name that Raft uses
	labelMagic  = "lockd-snapshot-1"
	// labelFixed is the size of the fixed fields after labelMagic: version, index, term, and
	// the configuration's index and length.
	labelFixed = 1 + 8 + 8 + 8 + 4
	// labelConfigurationMax is a thousand times what nine members need.
	labelConfigurationMax = 1 << 20
)

func snapshotLabel(
	version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64,
) []byte {
	encoded := raft.EncodeConfiguration(configuration)
	b := append([]byte(labelMagic), byte(version))
	b = binary.LittleEndian.AppendUint64(b, index)
	b = binary.LittleEndian.AppendUint64(b, term)
	b = binary.LittleEndian.AppendUint64(b, configurationIndex)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(encoded)))
	return append(b, encoded...)
}

// A storedFSM wraps the FSM that Raft drives. It applies only durable entries, and writes and skips
// snapshot labels. A snapshot received from a leader already has a label.
type storedFSM struct {
	raft.FSM
	unsynced *asyncSync
}

// Apply implements raft.FSM.
func (m storedFSM) Apply(entry *raft.Log) any {
	//fault:apply-before-fsync false
	if !m.unsynced.await(entry.Index) {
		return failure.ErrStorage
	}
	return m.FSM.Apply(entry)
}

// StoreConfiguration implements raft.ConfigurationStore. Without it, Raft does not count a
// membership change as applied, and fails every snapshot until another entry follows.
func (m storedFSM) StoreConfiguration(index uint64, _ raft.Configuration) {
	m.unsynced.await(index) // if the storage has failed, it takes no snapshot either
}

// Snapshot implements raft.FSM.
func (m storedFSM) Snapshot() (raft.FSMSnapshot, error) {
	s, err := m.FSM.Snapshot()
	if err != nil {
		return nil, err
	}
	return labeledSnapshot{s}, nil
}

// Restore implements raft.FSM. The inner FSM reads the content after the label. If the label
// cannot be read, the inner FSM gets that error from its first read.
func (m storedFSM) Restore(content io.ReadCloser) error {
	if err := skipLabel(content); err != nil {
		return m.FSM.Restore(labeledContent{failingReader{err}, content})
	}
	return m.FSM.Restore(content)
}

type failingReader struct{ err error }

func (b failingReader) Read([]byte) (int, error) { return 0, b.err }

type labeledSnapshot struct{ raft.FSMSnapshot }

// Persist implements raft.FSMSnapshot. Only this package's sinks have a label to write.
func (s labeledSnapshot) Persist(sink raft.SnapshotSink) error {
	if own, ok := sink.(privateSink); ok {
		if err := own.writeLabel(); err != nil {
			return errors.Join(err, sink.Cancel())
		}
	}
	return s.FSMSnapshot.Persist(sink)
}

// labeledContent pairs a reader with the underlying file's Closer.
type labeledContent struct {
	io.Reader
	io.Closer
}

// errMeta means that meta.json is corrupt or belongs to another snapshot. The contents are intact.
var errMeta = errors.New("meta.json does not match the snapshot's label")

// checkLabel verifies the label and size of the snapshot in dir against meta. It returns a reader
// for the whole contents, including the label.
func checkLabel(meta *raft.SnapshotMeta, content io.ReadCloser, dir string) (io.ReadCloser, error) {
	if info, err := os.Stat(filepath.Join(dir, contentFile)); err != nil {
		return nil, err
	} else if info.Size() != meta.Size || filepath.Base(dir) != meta.ID {
		return nil, errMeta
	}
	want := snapshotLabel(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(content, got); err != nil {
		return nil, fmt.Errorf("label: %w", err)
	}
	if !bytes.Equal(got, want) {
		return nil, errMeta
	}
	return labeledContent{io.MultiReader(bytes.NewReader(got), content), content}, nil
}

// skipLabel reads past the label.
func skipLabel(content io.Reader) error {
	var head [len(labelMagic) + labelFixed]byte
	if _, err := io.ReadFull(content, head[:]); err != nil {
		return fmt.Errorf("label: %w", err)
	}
	if string(head[:len(labelMagic)]) != labelMagic {
		return fmt.Errorf("label: bad magic %q", head[:len(labelMagic)])
	}
	length := binary.LittleEndian.Uint32(head[len(head)-4:])
	if length > labelConfigurationMax {
		return fmt.Errorf("label: a configuration of %d bytes", length)
	}
	_, err := io.CopyN(io.Discard, content, int64(length))
	return err
}
