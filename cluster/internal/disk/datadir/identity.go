// Package datadir manages a node's data directory. The directory belongs to one node, is used by
// one process, and contains the node's identity.
//
// Invariant: the identity is on the disk before anybody is told of it, and the loss of any part of
// the directory is noticed.
package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/raftlog"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

// Files of a data directory.
const (
	IdentityFile    = "identity.json"
	LockFile        = "lock"
	StoreFile       = "raft.db"
	VoteFile        = "vote"
	ReserveFile     = "reserve"
	LogDir          = "log"
	SnapshotDir     = "snapshots"
	TemporarySuffix = ".tmp" // suffix of files that are not complete yet
)

// A FoundingNode is one of the nodes that a cluster is founded with.
type FoundingNode struct {
	member.Ref
	Address string    `json:"address"`
	Level   fsm.Level `json:"level"`           // the highest feature level that it knows
	Added   bool      `json:"added,omitempty"` // it was a voter: whatever becomes of it, it is not added again
}

// Record is what a node must never forget about itself. Each change replaces the whole record.
type Record struct {
	Version uint64 `json:"version"` // fsm.FormatVersion, for the whole directory
	member.Ref
	Cluster  member.ClusterID `json:"cluster_id"`
	Promised member.Ref       `json:"promised_to"` // zero: nobody
	// ToAdd are the nodes that the cluster is founded with, this node first, until all of them were
	// added. Only the founding node has any.
	ToAdd []FoundingNode `json:"owed,omitempty"`
	// AwaitBackup: the cluster is to take the place of a lost one. As long as it has nodes to add, the founding node makes sure that it
	// grants nothing before it has the backup.
	AwaitBackup bool `json:"await_backup,omitempty"`
}

// FoundingLevel returns the feature level with which the cluster begins: the highest one that all founding nodes know. It is
// the first level if this node does not found a cluster, or no longer.
func (s Record) FoundingLevel() fsm.Level {
	level := fsm.LevelFirst
	for i, p := range s.ToAdd {
		if i == 0 || p.Level < level {
			level = p.Level
		}
	}
	return min(level, fsm.LevelLatest)
}

// Formed tells whether a majority of the founding nodes were added, or this node founds nothing.
func (s Record) Formed() bool {
	added := 0
	for _, p := range s.ToAdd {
		if p.Added {
			added++
		}
	}
	return len(s.ToAdd) == 0 || added > len(s.ToAdd)/2
}

// InUse tells whether other nodes may rely on this directory, so that no part of it may get lost.
func (s Record) InUse() bool { return s.Cluster.Known() || s.Promised != member.Ref{} }

func (s Record) Equal(t Record) bool {
	return s.Version == t.Version && s.Ref == t.Ref && s.Cluster == t.Cluster &&
		s.Promised == t.Promised && s.AwaitBackup == t.AwaitBackup && slices.Equal(s.ToAdd, t.ToAdd)
}

// An Identity is the saved record of a data directory that is locked by this process.
type Identity struct {
	dir  string
	lock *os.File

	mu      sync.Mutex // guards the fields below; held while writing, so that writes have one order
	record  Record
	saveErr error // a write failed: the content of the disk is unknown, and nothing more can be saved
	// Step is called before each step of a write, so that tests can simulate crashes.
	Step func(name string) error
}

// Open locks dir against other processes, and reads its identity. If dir does not exist or is
// empty, it is created with a new identity. Open refuses a directory that is in use, that belongs
// to another id, that has lost its identity file, or that has other files in it. Close unlocks it.
func Open(dir, id string) (*Identity, error) { return openIdentityAt(dir, id, nil) }

func openIdentityAt(dir, id string, step func(name string) error) (_ *Identity, err error) {
	if err := member.ValidID(id); err != nil {
		return nil, fmt.Errorf("cluster: node id: %w", err)
	}
	if err := checkDir(dir); err != nil {
		return nil, err
	}
	if err := MakePrivateDir(dir); err != nil {
		return nil, fmt.Errorf("cluster: data directory: %w", err)
	}
	lock, err := lockDir(filepath.Join(dir, LockFile))
	if err != nil {
		return nil, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	defer func() {
		if err != nil {
			lock.Close()
		}
	}()
	i := &Identity{dir: dir, lock: lock, Step: step}
	i.record, err = ReadIdentity(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := i.create(id); err != nil {
			return nil, err
		}
		return i, nil
	case err != nil:
		return nil, err
	case i.record.ID != id:
		return nil, fmt.Errorf("cluster: data directory %s belongs to node %q, not %q: start it as %q, or give %q a directory of its own",
			dir, i.record.ID, id, i.record.ID, id)
	}
	if err := i.syncDir(); err != nil {
		return nil, fmt.Errorf("cluster: data directory %s: %w", dir, failure.Advise(err))
	}
	return i, nil
}

// syncDir makes the file names in the directory durable. If a process dies after it has renamed a
// file and before it has synced the directory, the new name is in the system's memory only. Then a
// promise could be read and told to others, lost in a power cut, and given to another node.
func (i *Identity) syncDir() error {
	if i.Step != nil {
		if err := i.Step("persist"); err != nil {
			return err
		}
	}
	return raftlog.SyncDir(i.dir)
}

// create writes a new identity. checkDir has made sure that no other part of a node is there.
func (i *Identity) create(id string) error {
	return i.Save(Record{Version: fsm.FormatVersion, Ref: member.Ref{ID: id, Instance: member.Instance(backend.NewNonce())}})
}

// Close unlocks the directory. Nothing may be saved after it.
func (i *Identity) Close() error { return i.lock.Close() }

// Record returns the record that is on the disk.
func (i *Identity) Record() Record {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.record
}

// ClusterID returns the cluster that this node belongs to; zero if there is none yet.
func (i *Identity) ClusterID() member.ClusterID { return i.Record().Cluster }

// Transport returns the identity for handshakes.
func (i *Identity) Transport() transport.Identity {
	s := i.Record()
	return transport.Identity{Cluster: s.Cluster, ID: s.ID, Instance: fsm.Nonce(s.Instance)}
}

// Save writes a record to the disk. After nil it survives a power cut. After an error the disk has
// either the old or the new record, and every later Save fails: after a failed fsync, a successful
// one proves nothing. The node must then be restarted.
func (i *Identity) Save(next Record) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.saveErr != nil {
		return i.saveErr
	}
	data, err := encodeIdentity(next)
	if err == nil {
		err = writeDurably(filepath.Join(i.dir, IdentityFile), data, i.Step)
	}
	if err != nil {
		i.saveErr = fmt.Errorf("cluster: identity of %s: %w", i.dir, failure.Advise(err))
		return i.saveErr
	}
	i.record = next
	return nil
}

// identityDocument is the content of the file. It has a checksum, because a flipped bit could
// change a promise into a second one to another node.
type identityDocument struct {
	Identity json.RawMessage `json:"identity"`
	Check    string          `json:"crc32c"`
}

func encodeIdentity(s Record) ([]byte, error) {
	body, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(identityDocument{Identity: body, Check: identityCheck(body)})
	return append(data, '\n'), err
}

func identityCheck(body []byte) string {
	return fmt.Sprintf("%08x", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

// ReadIdentity reads the identity in dir. The error is fs.ErrNotExist if there is none.
func ReadIdentity(dir string) (Record, error) {
	path := filepath.Join(dir, IdentityFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return Record{}, fmt.Errorf("cluster: identity: %w", err)
	}
	damaged := func(why error) (Record, error) {
		return Record{}, fmt.Errorf("cluster: %s is damaged: %w (%s)", path, why, failure.AdviceDamaged)
	}
	var doc identityDocument
	var s Record
	if err := json.Unmarshal(data, &doc); err != nil {
		return damaged(err)
	}
	if identityCheck(doc.Identity) != doc.Check {
		return damaged(errors.New("its checksum differs"))
	}
	if err := checkVersion(doc.Identity); err != nil {
		return Record{}, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	if err := json.Unmarshal(doc.Identity, &s); err != nil {
		return damaged(err)
	}
	if err := member.ValidID(s.ID); err != nil {
		return damaged(fmt.Errorf("node id: %w", err))
	}
	return s, nil
}

// checkVersion rejects the directory of another build before anything but its version is decoded.
func checkVersion(identity []byte) error {
	var found struct {
		Version uint64 `json:"version"`
	}
	_ = json.Unmarshal(identity, &found) // without a version, it is 0
	if err := fsm.CheckFormat(found.Version); err != nil {
		return fmt.Errorf("%w: nothing was changed: install the build that the node ran before", err)
	}
	return nil
}

// OpenToRead reads the identity in the directory of a node that does not run, and changes nothing there. No node starts in it before the lock is closed.
func OpenToRead(dir string) (r Record, lock *os.File, err error) {
	lock, err = lockToRead(filepath.Join(dir, LockFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a copy may lack the file
		return r, nil, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	r, err = ReadIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("cluster: %s is no node's data directory: it has no %s", dir, IdentityFile)
	}
	if err != nil {
		lock.Close()
		return r, nil, err
	}
	return r, lock, nil
}
