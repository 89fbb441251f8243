package fence

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/lockd-io/lockd/internal/durable"
	"github.com/lockd-io/lockd/lockapi"
)

// tokenFileSuffix is appended to a file's name to form the name of its token file.
const tokenFileSuffix = ".fence"

// tokenTextSize is the size of a token file: 20 digits and a newline. With a fixed size, a token
// is replaced by a single small write.
const tokenTextSize = 21

// WriteFile replaces the file's contents and sets its mode to perm. It returns ErrStale if the file
// was read or written with a higher token. The replacement is atomic, even across a crash, and
// durable once WriteFile returns nil. After an error other than ErrStale, the file may have either
// the old or the new contents.
//
// The highest token is stored in path + ".fence", which must not be removed. All processes must use
// the same path, not links to it. Concurrent writers wait for each other, even for one that is
// paused. This works across hosts on a shared filesystem that supports flock, such as NFS on Linux.
// On systems without flock, such as Windows, the error is lockapi.ErrUnsupported.
func WriteFile(path string, data []byte, perm fs.FileMode, token lockapi.Token) error {
	return withToken("write", path, token, func() error { return durable.Write(path, data, perm) })
}

// ReadFile returns the file's contents. On success or fs.ErrNotExist, lower tokens can no longer
// write the file. It returns ErrStale if the file was read or written with a higher token. See
// WriteFile for the supported systems.
func ReadFile(path string, token lockapi.Token) (data []byte, err error) {
	err = withToken("read", path, token, func() (err error) {
		data, err = os.ReadFile(path)
		return err
	})
	return data, err
}

// withToken stores the token and calls access, excluding other processes.
func withToken(did, path string, token lockapi.Token, access func() error) error {
	err := checkToken(token)
	if err == nil {
		err = lockedAccess(path+tokenFileSuffix, token, access)
	}
	if err != nil {
		return fmt.Errorf("fence: %s %s: %w", did, path, err)
	}
	return nil
}

func lockedAccess(tokenPath string, token lockapi.Token, access func() error) error {
	f, err := os.OpenFile(tokenPath, os.O_RDWR|os.O_CREATE, 0o666) // as os.Create: umask decides who may write
	if err != nil {
		return err
	}
	defer f.Close() // unlocks it
	if err := lockFile(f); err != nil {
		return err
	}
	seen, err := readToken(f)
	if err != nil {
		return err
	}
	//fault:stale-token-accepted skip
	if err := checkOrder(token, seen); err != nil {
		return err
	}
	if token > seen {
		// Store the token first: after a crash in between it is merely too high.
		if _, err := fmt.Fprintf(f, "%020d\n", uint64(token)); err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), durable.SyncDirectory(filepath.Dir(tokenPath))); err != nil {
			return err
		}
	}
	return access()
}

// readToken reads the token, or 0 from an empty file, and seeks to the beginning.
func readToken(f *os.File) (lockapi.Token, error) {
	text, err := io.ReadAll(io.LimitReader(f, tokenTextSize+1))
	if err != nil {
		return 0, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	if len(text) == 0 {
		return 0, nil
	}
	if len(text) == tokenTextSize && text[tokenTextSize-1] == '\n' {
		if seen, err := strconv.ParseUint(string(text[:tokenTextSize-1]), 10, 63); err == nil {
			return lockapi.Token(seen), nil
		}
	}
	return 0, fmt.Errorf("%s is corrupt or not a token file: remove it while the lock is free", f.Name())
}
