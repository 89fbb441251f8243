package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/durable"
)

// savedKeysMax bounds the saved hold keys, since a hold that expires leaves its key behind.
const savedKeysMax = 1000

// A keyring saves hold keys between commands, in one file per hold, because holds that share a key
// end separately. A key is found by the lock's name and by its own hash, which the hold shows, so a
// saved key never applies to another hold or another cluster.
type keyring struct {
	// scope separates those that share an account, such as two jobs on one CI host.
	scope string
	// pipelineScope is the scope under which formats 12 and 1-ac43e8 saved keys. A restore keeps
	// their holds, so those files are still read.
	pipelineScope string
}

// statePath returns the file for some strings, in one of lockd's state directories.
func statePath(dir string, parts ...string) (string, error) {
	file := filepath.Join("lockd", dir, api.HashHoldKey(strings.Join(parts, "\x00")))
	if state := os.Getenv("XDG_STATE_HOME"); state != "" {
		return filepath.Join(state, file), nil
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, ".local", "state", file), err
}

// keyPath returns the file for a scope, a lock's name and its key's hash. The hash comes from the
// network, so it is not used as a file name directly.
func keyPath(parts ...string) (string, error) { return statePath("holds", parts...) }

func (k keyring) save(name, key string) error {
	path, err := keyPath(k.scope, name, api.HashHoldKey(key))
	if err != nil {
		return err
	}
	if err := makeRoom(filepath.Dir(path)); err != nil {
		return err
	}
	if err := durable.Write(path, []byte(key), 0o600); err != nil {
		return err
	}
	return k.addTakers(name, key)
}

// find returns the saved key with this hash, or "".
func (k keyring) find(name, hash string) string {
	for _, parts := range [][]string{{k.scope, name, hash}, {k.pipelineScope, name, hash}, {k.pipelineScope, hash}} {
		path, err := keyPath(parts...)
		if err != nil {
			return ""
		}
		if key, err := os.ReadFile(path); err == nil && api.HashHoldKey(string(key)) == hash {
			return string(key)
		}
	}
	return ""
}

func (k keyring) remove(name, key string) {
	if path, err := keyPath(k.scope, name, api.HashHoldKey(key)); err == nil {
		_ = os.Remove(path) // a key without its hold is harmless
	}
	if path, err := statePath(takersDir, k.scope, name, api.HashHoldKey(key)); err == nil {
		_ = os.Remove(path)
	}
}

// makeRoom prepares a state directory for one more file.
func makeRoom(dir string) error {
	removeOldest(dir, savedKeysMax-1)
	return os.MkdirAll(dir, 0o700)
}

// removeOldest removes all but the newest files of a directory, as far as it can.
func removeOldest(dir string, keep int) {
	entries, _ := os.ReadDir(dir)
	if len(entries) <= keep {
		return
	}
	var files []os.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, old := range files[min(keep, len(files)):] {
		_ = os.Remove(filepath.Join(dir, old.Name()))
	}
}
