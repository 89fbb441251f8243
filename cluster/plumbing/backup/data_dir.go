package backup

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Salvaged describes a backup that was written from a data directory.
type Salvaged struct {
	// Damage is nil if the whole directory was readable. Otherwise the backup has everything before
	// the damage. If that is an entry that the state machine fails on, Damage wraps fsmbug.Err.
	Damage error
}

// SaveDataDir writes a backup from a stopped node's data directory. Use it on a surviving disk
// after quorum loss, when no node can take a backup. It does not modify the directory, which
// may be a read-only copy. The backup lacks entries that were committed without this node; the
// token floor keeps their tokens from being reissued. On error, the output is unusable.
func SaveDataDir(dir string, to io.Writer) (Salvaged, error) {
	identity, lock, err := datadir.OpenToRead(dir)
	if err != nil {
		return Salvaged{}, err
	}
	defer lock.Close()
	if !identity.Cluster.Known() {
		return Salvaged{}, fmt.Errorf("cluster: data directory %s: node %s was never in a cluster: nothing to save",
			dir, identity.ID)
	}
	state, damage := storage.Salvage(dir, identity)
	if errors.Is(damage, api.ErrLevel) { // the state is intact, so the advice below would discard it
		return Salvaged{}, fmt.Errorf("cluster: data directory %s: %w", dir, damage)
	}
	if state == nil {
		return Salvaged{}, fmt.Errorf("cluster: data directory %s: no recoverable state: %w "+
			"(to recover without a backup: lockd snapshot restore --no-backup)", dir, damage)
	}
	origin := Origin{ClusterID: identity.Cluster.String(), Node: identity.ID, SavedAt: time.Now().UTC()}
	return Salvaged{Damage: damage}, Write(to, origin, state.View())
}

// StateOfDataDir returns the state that SaveDataDir would write, and its feature level, or nil and
// 0 if none is readable. For a level that this build does not support, it returns nil and the
// lowest of those. A node that runs on the directory must have no leader, or its log could change.
func StateOfDataDir(dir string) (*fsm.State, api.Level) {
	identity, err := datadir.ReadIdentity(dir)
	if err != nil {
		return nil, 0
	}
	state, damage := storage.Salvage(dir, identity)
	switch {
	case errors.Is(damage, api.ErrLevel):
		return nil, api.LevelLatest + 1
	case state == nil:
		return nil, 0
	}
	return state, state.Level()
}
