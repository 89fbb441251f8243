//go:build linux || darwin

package local

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/filesys"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func init() { backend.Register("local", openURL) }

// openURL opens local:///DIRECTORY. It rejects other URL components, which would have no effect.
func openURL(ctx context.Context, u *url.URL) (backend.Backend, error) {
	query, err := url.ParseQuery(u.RawQuery)
	levels, asks := query["level"]
	accepts := query["ephemeral"]
	query.Del("level")
	query.Del("ephemeral")
	if u.Host != "" || u.Opaque != "" || u.User != nil || u.Fragment != "" || u.Path == "" ||
		err != nil || len(query) > 0 || len(levels) > 1 || len(accepts) > 1 {
		return nil, fmt.Errorf("local: %w: the URL must be local:///DIRECTORY, with an absolute path and "+
			"at most level=N and ephemeral=true in its query", backend.ErrInvalid)
	}
	var level api.Level
	if asks {
		if level, err = parseLevel(levels[0]); err != nil {
			return nil, err
		}
	}
	ephemeral := false
	if accepts != nil {
		if ephemeral, err = strconv.ParseBool(accepts[0]); err != nil {
			return nil, fmt.Errorf("local: %w: ephemeral=%q: use true or false", backend.ErrInvalid, accepts[0])
		}
	}
	b, err := openAt(ctx, u.Path, level)
	if err != nil {
		return nil, err
	}
	b.ephemeral = ephemeral
	return b, nil
}

func parseLevel(text string) (api.Level, error) {
	number, err := strconv.ParseUint(text, 10, 32)
	switch level := api.Level(number); {
	case err != nil || level < api.LevelFirst:
		return 0, fmt.Errorf("local: %w: level=%q: a feature level is a number from %d", backend.ErrInvalid,
			text, api.LevelFirst)
	case level > api.LevelLatest:
		return 0, fmt.Errorf("local: %w: the URL asks for feature level %d, and this build supports %d: %w",
			backend.ErrInvalid, level, api.LevelLatest, api.ErrLevel)
	default:
		return level, nil
	}
}

// prepare creates the directory if necessary and checks that it is usable.
func prepare(dir string) error {
	if !filepath.IsAbs(dir) {
		return fmt.Errorf("%w: %q is a relative path: processes with different working directories would not share it",
			backend.ErrInvalid, dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		if at := new(fs.PathError); errors.Is(err, unix.ENOTDIR) && errors.As(err, &at) {
			return fmt.Errorf("%w: %s is a file, not a directory", backend.ErrInvalid, at.Path)
		}
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%w: cannot create the directory; as root, run install -d -m 2770 -g GROUP %s: %w",
				backend.ErrInvalid, dir, err)
		}
		return err
	}
	if other := unrecognizedFile(dir); other != "" {
		return fmt.Errorf("%w: %s has other files, such as %s: choose a dedicated directory for locks",
			backend.ErrInvalid, dir, other)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if info.Mode().Perm()&0o002 != 0 {
		return fmt.Errorf("%w: %s is world-writable: choose a subdirectory", backend.ErrInvalid, dir)
	}
	kind, err := unsuitable(dir)
	if err == nil && kind != "" {
		err = fmt.Errorf("%w: %s is on %s", backend.ErrInvalid, dir, kind)
	}
	return err
}

// Used reports whether a directory may contain locks. If it does not, Open would create files in
// it.
func Used(dir string) bool {
	_, err := os.Stat(controlPath(dir))
	return !errors.Is(err, fs.ErrNotExist)
}

// unrecognizedFile returns the name of an unrelated file in a directory that has no locks yet.
func unrecognizedFile(dir string) string {
	if Used(dir) {
		return ""
	}
	entries, _ := os.ReadDir(dir) // an unreadable directory is not checked
	for _, e := range entries {
		ours := slices.ContainsFunc([]string{"control", "log.", "next.", "slot.", "lost+found"}, func(prefix string) bool {
			return strings.HasPrefix(e.Name(), prefix)
		})
		if !ours {
			return e.Name()
		}
	}
	return ""
}

// openShared opens or creates a file in the directory, depending on flags. It does not follow
// symlinks, because root may use another user's directory.
func openShared(path string, flags int) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|unix.O_NOFOLLOW|flags, 0o600)
	return file, withPermissionHint(err)
}

// withPermissionHint adds instructions for sharing a directory to a permission error.
func withPermissionHint(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: to share locks with other users, use an empty directory with a shared group and mode 2770: %w",
			backend.ErrInvalid, err)
	}
	return err
}

// openOrCreate opens a file, creating it if necessary. A new file is linked into place last, so
// that any process that finds it has permission to open it.
func openOrCreate(path string) (*os.File, error) {
	for {
		file, err := openShared(path, 0)
		if !errors.Is(err, fs.ErrNotExist) {
			return file, err
		}
		unnamed := nextPath(filepath.Dir(path), 0, rand.Text())
		if file, err = createShared(unnamed); err != nil {
			return nil, err
		}
		err = os.Link(unnamed, path)
		_ = errors.Join(file.Close(), os.Remove(unnamed))                                  // removeLogs removes leftovers
		if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) { // these mean a lost race
			return nil, err
		}
	}
}

// createShared creates a file for all users of its directory: the owner, and the group if it has
// write permission.
func createShared(path string) (*os.File, error) {
	file, err := openShared(path, os.O_CREATE|os.O_EXCL)
	if err != nil {
		return nil, err
	}
	if err := share(file); err != nil {
		return nil, errors.Join(err, file.Close(), os.Remove(path))
	}
	return file, nil
}

func share(file *os.File) error {
	var above unix.Stat_t
	if err := unix.Stat(filepath.Dir(file.Name()), &above); err != nil {
		return err
	}
	owner := -1
	group := -1
	mode := fs.FileMode(0o600)
	if os.Geteuid() == 0 { // only root can change the owner
		owner = int(above.Uid)
	}
	if above.Mode&0o020 != 0 {
		group, mode = int(above.Gid), 0o660
	}
	if err := filesys.Chown(file, owner, group); err != nil {
		return fmt.Errorf("this process cannot give its files to the other users of %s: make root its owner, "+
			"with a group that they share and mode 2770: %w", filepath.Dir(file.Name()), err)
	}
	return file.Chmod(mode)
}
