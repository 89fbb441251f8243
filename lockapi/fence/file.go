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

// tokenFileSuffix is added to the name of a file for the one with its highest token.
const tokenFileSuffix = ".fence"

// tokenTextSize is the size of a token file: 20 digits and a newline. With a fixed size, a token
// is replaced by a single small write.
const tokenTextSize = 21

// WriteFile replaces the content of the file, unless it was read or written with a higher token:
// then the error is ErrStale. The file has the old content or the new one at any time, also after
// a crash, and gets the mode perm. If WriteFile returns nil, the content is on the disk. After
// another error than ErrStale the file may have either content.
//
// The highest token is in a second file, path with ".fence" at the end, which must not be removed. All
// must use the same path, not links to it. Several processes may write at the same time: one
// waits for the other, even if that is paused. This also works for machines that share a file
// system, if flock does there, as with NFS on Linux. Where there is no flock, as on Windows, the
// error is lockapi.ErrUnsupported.
func WriteFile(path string, data []byte, perm fs.FileMode, token lockapi.Token) error {
	return withToken("write", path, token, func() error { return durable.Write(path, data, perm, os.Rename) })
}

// ReadFile returns the content of the file. On success, or if the error is fs.ErrNotExist, no lower
// token can write the file any more. If it was read or written with a higher token, the error is
// ErrStale. See WriteFile for where this works.
func ReadFile(path string, token lockapi.Token) (data []byte, err error) {
	err = withToken("read", path, token, func() (err error) {
		data, err = os.ReadFile(path)
		return err
	})
	return data, err
}

// withToken stores the token and calls access, while no other process does.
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
		// Before the access: if this process crashes in between, the token is only too high.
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
	return 0, fmt.Errorf("%s is damaged, or not a token: remove it while nobody holds the lock", f.Name())
}
