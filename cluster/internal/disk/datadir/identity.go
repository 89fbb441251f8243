// Package datadir manages a node's data directory. The directory belongs to one node, is used by
// one process at a time, and contains the node's identity.
//
// # Safety
//
// Invariant: a member keeps every promise, vote and entry that it has acknowledged.
//
// Assumptions:
//
//   - One process uses the directory. Enforced by [Open].
//   - A node uses no directory but the one that it opened. Enforced by [binding.CheckDir].
//   - The identity is durable before another node learns of it. Enforced by [Identity.Save] and
//     [Identity.syncDir].
//   - An empty directory is a new member. Enforced by [newRecord].
//   - A directory that is in use has lost no file. Enforced by [Open] and package storage.
//   - It is not an old copy. Left to the user: "A node cannot detect that its data directory was
//     rolled back" in docs/reference/conditions.md.
package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/durable"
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
	retiredDir      = "retired"
	TemporarySuffix = ".tmp" // suffix of files that are not complete yet
)

// ErrInUse means that another process has locked the directory.
var ErrInUse = errors.New("in use by another process: stop that process, or give this node its own directory")

// An InitialMember is one of the nodes with which a cluster is bootstrapped.
type InitialMember struct {
	member.Ref
	Address string    `json:"address"`
	Level   api.Level `json:"level"`           // the cluster starts at no higher feature level
	Added   bool      `json:"added,omitempty"` // it has been a voter, and is never added again
}

// A Record is the durable identity of a node. Every update replaces the whole record.
type Record struct {
	Version uint64 `json:"version"` // api.FormatVersion, for the whole directory
	member.Ref
	Cluster  member.ClusterID `json:"cluster_id"`
	Promised member.Ref       `json:"promised_to"` // zero if there is no promise
	// InitialMembers lists the cluster's initial members, this node first, until all of them have
	// been added. It is set only on the bootstrap node.
	InitialMembers []InitialMember `json:"initial_members,omitempty"`
	// AwaitBackup means that the cluster replaces a lost one. While it has members to add, the
	// bootstrap node ensures that nothing is granted until the backup is restored.
	AwaitBackup bool `json:"await_backup,omitempty"`
	// Established means that a fleet's minimum of replicas has known of the cluster.
	Established bool `json:"established,omitempty"`
	// Seen is the first cluster that this node has met. It is set only until the node joins one.
	Seen Sighting `json:"seen,omitzero"`
	// Last is the latest cluster of its fleet that any node on this directory has known.
	Last member.ClusterID `json:"last,omitzero"`
	// Awaited is an earlier cluster of this fleet whose leases might not have expired yet.
	Awaited member.Ending `json:"awaited,omitzero"`
	// Waivable is reserved. Version 0.2.0 shortens Awaited by it, so each change clears it.
	Waivable time.Duration `json:"waivable_ns,omitempty"`
	// Retired means that the node has given up this directory's contents: see StartOver. It is
	// never modified in place.
	Retired *member.Retirement `json:"retired,omitempty"`
	// Previous is the retirement from which this instance began.
	Previous member.Retirement `json:"previous,omitzero"`
	// Address is where a Default directory's node was last known not to be a copy. In another
	// directory, it is the last advertised address that the node has chosen itself.
	Address string `json:"address,omitempty"`
	// Endings are the ended clusters that the last node to leave a Default directory knew of.
	Endings []member.Ending `json:"endings,omitempty"`
}

// newRecord returns the record of a new, empty instance.
func newRecord(id string) Record {
	return Record{Version: api.FormatVersion, Ref: member.Ref{ID: id, Instance: member.Instance(backend.NewNonce())}}
}

// A Sighting is a cluster, and the address at which one of its members responded, if any has.
type Sighting struct {
	Cluster member.ClusterID `json:"cluster_id"`
	Address string           `json:"address"`
}

// InitialLevel returns the cluster's initial feature level: the highest that all initial members
// allow. It returns the first level unless this node is bootstrapping a cluster, and has added no
// member yet. After that the log has its level, which a restart with another build must not raise.
//
// A cluster that awaits an operator's backup starts at the first level too, so that it can take the
// backup's. A fleet's founder has the lost cluster's log, and has already chosen that log's level.
func (s Record) InitialLevel() api.Level {
	if s.AwaitBackup && !s.Previous.Lost {
		return api.LevelFirst
	}
	level := api.LevelFirst
	for i, p := range s.InitialMembers {
		if p.Added {
			return api.LevelFirst
		}
		if i == 0 || p.Level < level {
			level = p.Level
		}
	}
	return min(level, api.LevelLatest)
}

// Formed reports whether a majority of the initial members have been added, or this node is not
// bootstrapping a cluster.
func (s Record) Formed() bool {
	added := 0
	for _, p := range s.InitialMembers {
		if p.Added {
			added++
		}
	}
	return len(s.InitialMembers) == 0 || added > len(s.InitialMembers)/2
}

// InUse reports whether other nodes might depend on this directory, in which case no part of it may
// be lost.
func (s Record) InUse() bool { return s.Cluster.Known() || s.Promised != member.Ref{} }

func (s Record) Equal(t Record) bool {
	return s.Version == t.Version && s.Ref == t.Ref && s.Cluster == t.Cluster && s.Seen == t.Seen &&
		s.Last == t.Last && s.Retired == t.Retired && s.Awaited == t.Awaited && s.Previous == t.Previous &&
		s.Address == t.Address && slices.Equal(s.Endings, t.Endings) && s.Established == t.Established &&
		s.Waivable == t.Waivable &&
		s.Promised == t.Promised && s.AwaitBackup == t.AwaitBackup && slices.Equal(s.InitialMembers, t.InitialMembers)
}

// An Identity is the saved record of a data directory that this process has locked.
type Identity struct {
	binding
	lock *os.File

	mu      sync.Mutex // guards the fields below; held during writes to serialize them
	record  Record
	saveErr error // a write failed, so the state of the disk is unknown and all saves fail
	// Step is called before each step of a write, so that tests can simulate crashes.
	Step func(name string) error
}

// Open locks dir against other processes and reads its identity. If dir is missing or empty, Open
// creates it with a new identity. Open rejects a directory that is in use, belongs to another node
// ID, has lost its identity file, or contains unrelated files. Close unlocks it.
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
	i := &Identity{Step: step}
	if i.binding, err = bind(dir, os.Open); err != nil {
		return nil, fmt.Errorf("cluster: data directory: %w", err)
	}
	defer func() {
		if err != nil {
			_ = i.Close()
		}
	}()
	if i.lock, err = lockDir(filepath.Join(dir, LockFile)); err != nil {
		return nil, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	i.record, err = ReadIdentity(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		// checkDir has verified that the directory has no other node files.
		if err := i.Save(newRecord(id)); err != nil {
			return nil, err
		}
		return i, nil
	case err != nil:
		return nil, err
	case i.record.ID != id:
		return nil, fmt.Errorf("cluster: data directory %s belongs to node %q, not %q: start it as %q, or "+
			"give %q its own directory",
			dir, i.record.ID, id, i.record.ID, id)
	}
	if err := i.syncDir(); err != nil {
		return nil, fmt.Errorf("cluster: data directory %s: %w", dir, failure.Advise(err))
	}
	return i, nil
}

// syncDir fsyncs the directory. If a process dies between renaming a file and syncing the
// directory, the new name exists only in the page cache. A promise could then be read and
// announced, lost in a power failure, and made again to another node.
func (i *Identity) syncDir() error {
	if i.Step != nil {
		if err := i.Step("persist"); err != nil {
			return err
		}
	}
	return raftlog.SyncDir(i.dir)
}

// Close unlocks the directory. Later calls of Save fail.
func (i *Identity) Close() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.saveErr = fmt.Errorf("cluster: identity of %s: %w", i.dir, backend.ErrClosed)
	return errors.Join(i.lock.Close(), i.handle.Close())
}

// Record returns the last saved record.
func (i *Identity) Record() Record {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.record
}

// ClusterID returns the ID of this node's cluster, or zero if it has not joined one.
func (i *Identity) ClusterID() member.ClusterID { return i.Record().Cluster }

// Transport returns the identity for handshakes.
func (i *Identity) Transport() transport.Identity {
	s := i.Record()
	return transport.Identity{Cluster: s.Cluster, ID: s.ID, Instance: api.Nonce(s.Instance)}
}

// Save writes a record to disk. On success the record is durable. After an error the disk has
// either the old or the new record, and every later Save fails, because a successful fsync proves
// nothing after a failed one. The node must then be restarted.
func (i *Identity) Save(next Record) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.saveErr != nil {
		return i.saveErr
	}
	err := i.CheckDir()
	if err == nil {
		err = writeIdentity(i.dir, next, i.Step)
	}
	if err != nil {
		i.saveErr = fmt.Errorf("cluster: identity of %s: %w", i.dir, failure.Advise(err))
		return i.saveErr
	}
	i.record = next
	return nil
}

// identityDocument is the file's format. It has a checksum because a flipped bit could turn a
// promise into a second promise to another node.
type identityDocument struct {
	Identity json.RawMessage `json:"identity"`
	Check    string          `json:"crc32c"`
}

// writeIdentity replaces the identity in dir, unless the next start could not read the new one.
func writeIdentity(dir string, r Record, before func(step string) error) error {
	data, err := encodeIdentity(r)
	if err != nil {
		return err
	}
	return replace(durable.File{Path: filepath.Join(dir, IdentityFile), Verify: verifyIdentity, Before: before}, data)
}

func verifyIdentity(from io.Reader) error {
	data, err := io.ReadAll(from)
	if err == nil {
		_, err = decodeIdentity(data)
	}
	return err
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

// ReadIdentity reads the identity in dir. It returns fs.ErrNotExist if there is none.
func ReadIdentity(dir string) (Record, error) {
	path := filepath.Join(dir, IdentityFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return Record{}, fmt.Errorf("cluster: identity: %w", err)
	}
	s, err := decodeIdentity(data)
	if errors.Is(err, api.ErrFormat) {
		return Record{}, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	if err != nil {
		return Record{}, failure.Damaged(fmt.Errorf("cluster: %s is damaged: %w (%s)", path, err, failure.AdviceDamaged))
	}
	return s, nil
}

func decodeIdentity(data []byte) (Record, error) {
	var doc identityDocument
	var s Record
	if err := json.Unmarshal(data, &doc); err != nil {
		return Record{}, err
	}
	if identityCheck(doc.Identity) != doc.Check {
		return Record{}, errors.New("checksum mismatch")
	}
	if err := checkVersion(doc.Identity); err != nil {
		return Record{}, err
	}
	if err := json.Unmarshal(doc.Identity, &s); err != nil {
		return Record{}, err
	}
	if err := member.ValidID(s.ID); err != nil {
		return Record{}, fmt.Errorf("node id: %w", err)
	}
	return s, nil
}

// checkVersion rejects a directory in another format version before anything else is decoded.
func checkVersion(identity []byte) error {
	var found struct {
		Version uint64 `json:"version"`
	}
	_ = json.Unmarshal(identity, &found) // a missing version is 0
	err := api.CheckFormat(found.Version)
	if err == nil {
		return nil
	}
	save := `run "lockd snapshot save --data-dir DIRECTORY FILE" with the build that wrote it`
	if found.Version == formatWithoutSalvage {
		save = `start the nodes with the build that wrote it, and run its "lockd snapshot save FILE"`
	}
	return fmt.Errorf("%w. Nothing was changed. To move its data, %s; then start this build in new directories with "+
		`--await-backup, and run "lockd snapshot restore FILE". For all steps, and for a fleet, see %s`,
		err, save, docs.At+"docs/operate/upgrades.md#upgrade-from-an-earlier-format")
}

// formatWithoutSalvage is the earlier format whose build saves a backup only from running nodes.
const formatWithoutSalvage = 2

// OpenToRead reads the identity of a stopped node without modifying its directory. No node can
// start there until the caller closes lock.
func OpenToRead(dir string) (r Record, lock *os.File, err error) {
	lock, err = lockToRead(filepath.Join(dir, LockFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a copy might lack the file
		return r, nil, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	r, err = ReadIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("cluster: %s is not a data directory: it has no %s", dir, IdentityFile)
	}
	if err != nil {
		lock.Close()
		return r, nil, err
	}
	return r, lock, nil
}
