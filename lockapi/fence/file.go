package fence

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/lockd-io/lockd/internal/durable"
	"github.com/lockd-io/lockd/lockapi"
)

const (
	// tokenFileSuffix is appended to a file's name to form the name of its token file.
	tokenFileSuffix = ".fence"
	// A token file has the token and the ID of the last access. With a fixed size, they are
	// replaced by a single small write.
	recordFormat = "%020d %016x\n"
	recordSize   = 38
)

// WriteFile replaces the file's contents and sets its mode to perm. It returns ErrStale if the file
// was read or written with a higher token. The replacement is atomic, even across a crash, and
// durable once WriteFile returns nil. After an error other than ErrStale, the file may have either
// the old or the new contents.
//
// The highest token is stored in path + ".fence", which must not be removed. All processes must use
// the same path, not links to it. Concurrent writers wait for each other, even for one that is
// paused. Hosts can share the file on a filesystem that supports flock, such as NFS on Linux. On
// systems without flock, such as Windows, the error is lockapi.ErrUnsupported.
func WriteFile(path string, data []byte, perm fs.FileMode, token lockapi.Token) error {
	return withAccess("write", path, token, func(a *access) error { return a.write(a.replacement(perm), data) })
}

// ReadFile returns the file's contents. On success or fs.ErrNotExist, lower tokens can no longer
// write the file. A missing directory cannot store the token, so that error is not fs.ErrNotExist.
// It returns ErrStale if the file was read or written with a higher token. Each call costs two
// fsyncs. See WriteFile for the supported systems.
func ReadFile(path string, token lockapi.Token) (data []byte, err error) {
	unfenced := withAccess("read", path, token, func(a *access) error {
		if err := a.store(); err != nil {
			return err
		}
		data, err = os.ReadFile(path)
		return nil
	})
	if unfenced != nil {
		return nil, unfenced
	}
	if err != nil {
		return nil, fmt.Errorf("fence: %w", err)
	}
	return data, nil
}

// An access is one read or write of a file.
type access struct {
	path      string
	token     lockapi.Token
	id        uint64
	tokenFile *os.File // locked
}

// withAccess calls use unless the token is stale, excluding other processes. The error is never
// fs.ErrNotExist, which callers take for an empty file.
func withAccess(verb, path string, token lockapi.Token, use func(*access) error) error {
	a := &access{path: path, token: token, id: rand.Uint64()}
	err := a.run(use)
	//fault:unfenced-read-looks-empty skip
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New(err.Error())
	}
	if err != nil {
		return fmt.Errorf("fence: %s %s: %w", verb, path, err)
	}
	return nil
}

func (a *access) run(use func(*access) error) (err error) {
	if err := checkToken(a.token); err != nil {
		return err
	}
	// The mode is os.Create's: umask decides who may write.
	if a.tokenFile, err = os.OpenFile(a.path+tokenFileSuffix, os.O_RDWR|os.O_CREATE, 0o666); err != nil {
		return err
	}
	defer a.tokenFile.Close() // unlocks it
	if err := lockFile(a.tokenFile); err != nil {
		return err
	}
	seen, previous, err := readRecord(a.tokenFile)
	if err != nil {
		return err
	}
	//fault:stale-token-accepted skip
	if err := checkOrder(a.token, seen); err != nil {
		return err
	}
	// An NFS server takes the lock from a host that does not respond, but still accepts that host's
	// rename. Without its temporary file, the previous access has nothing to rename.
	//fault:lost-file-lock-renames skip
	if err := os.Remove(a.temporary(previous)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return use(a)
}

// temporary returns the path at which the access with this ID prepares the new contents.
func (a *access) temporary(id uint64) string {
	dir, _ := filepath.Split(a.path)
	return fmt.Sprintf("%s.fence-%016x.tmp", dir, id) // the file's own name could make it too long
}

// store makes the token durable. It does so even if the file already has the token: the access that
// wrote it might have failed or died before its fsync.
func (a *access) store() error {
	if _, err := a.tokenFile.WriteAt(fmt.Appendf(nil, recordFormat, uint64(a.token), a.id), 0); err != nil {
		return err
	}
	return errors.Join(a.tokenFile.Sync(), durable.SyncDirectory(filepath.Dir(a.path)))
}

func (a *access) replacement(perm fs.FileMode) durable.File {
	return durable.File{Path: a.path, Perm: perm, Temporary: a.temporary(a.id)}
}

// write stores the token before it replaces the file: after a crash in between, the token is merely
// too high. It creates the temporary file earlier still. The store fails if the lock has been lost,
// so any later access finds that file.
func (a *access) write(file durable.File, data []byte) error {
	return file.Replace(func(to io.Writer) error {
		if err := errors.Join(a.store(), os.Chmod(file.Temporary, file.Perm)); err != nil { // despite umask
			return err
		}
		_, err := to.Write(data)
		return err
	})
}

// readRecord returns the token and the ID of the last access, or zeros from an empty file.
func readRecord(f *os.File) (seen lockapi.Token, id uint64, err error) {
	text, err := io.ReadAll(io.LimitReader(f, recordSize+1))
	if err != nil || len(text) == 0 {
		return 0, 0, err
	}
	_, _ = fmt.Sscanf(string(text), recordFormat, &seen, &id) // checked by formatting them again
	if checkToken(seen) != nil || string(text) != fmt.Sprintf(recordFormat, uint64(seen), id) {
		return 0, 0, fmt.Errorf("%s is corrupt or not a token file: remove it while the lock is free", f.Name())
	}
	return seen, id, nil
}
