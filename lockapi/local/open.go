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
	"strings"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/lockapi/backend"
)

func init() { backend.Register("local", openURL) }

// openURL opens local:///DIRECTORY. Other parts of a URL are errors, since they would have no effect.
func openURL(ctx context.Context, u *url.URL) (backend.Backend, error) {
	if u.Host != "" || u.Opaque != "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || u.Path == "" {
		return nil, fmt.Errorf("local: %w: the URL must be local:///DIRECTORY, with an absolute path and nothing after it", backend.ErrInvalid)
	}
	return Open(ctx, u.Path)
}

// prepare makes the directory, if there is none, and checks that it can be used.
func prepare(dir string) error {
	if !filepath.IsAbs(dir) {
		return fmt.Errorf("%w: %q is a relative path: processes with different working directories would not share it", backend.ErrInvalid, dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		if at := new(fs.PathError); errors.Is(err, unix.ENOTDIR) && errors.As(err, &at) {
			return fmt.Errorf("%w: %s is a file, not a directory", backend.ErrInvalid, at.Path)
		}
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%w: this user cannot make the directory; root can, for a group: install -d -m 2770 -g GROUP %s: %w", backend.ErrInvalid, dir, err)
		}
		return err
	}
	if other := foreign(dir); other != "" {
		return fmt.Errorf("%w: %s has other files, such as %s: choose a directory for locks alone", backend.ErrInvalid, dir, other)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if info.Mode().Perm()&0o002 != 0 {
		return fmt.Errorf("%w: everybody can write to %s: choose a directory below it", backend.ErrInvalid, dir)
	}
	kind, err := unsuitable(dir)
	if err == nil && kind != "" {
		err = fmt.Errorf("%w: %s is on %s", backend.ErrInvalid, dir, kind)
	}
	return err
}

// Used tells whether a directory may have locks. Open would make files in any other.
func Used(dir string) bool {
	_, err := os.Stat(controlPath(dir))
	return !errors.Is(err, fs.ErrNotExist)
}

// foreign names a file that is not of this package, if the directory has no locks yet.
func foreign(dir string) string {
	if Used(dir) {
		return ""
	}
	entries, _ := os.ReadDir(dir) // a directory that cannot be read is not checked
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

// openShared opens a file of the directory, or makes it, depending on flags. A link is not followed: root may
// use the directory of another user.
func openShared(path string, flags int) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|unix.O_NOFOLLOW|flags, 0o600)
	return file, advised(err)
}

// advised adds to an error how several users can share a directory, if one of them has no right to it.
func advised(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: to share locks with other users, make a group the owner of an empty directory, with mode 2770: %w", backend.ErrInvalid, err)
	}
	return err
}

// openOrMake opens a file, or makes it. It gets its name last, so that whoever finds it can open it.
func openOrMake(path string) (*os.File, error) {
	for {
		file, err := openShared(path, 0)
		if !errors.Is(err, fs.ErrNotExist) {
			return file, err
		}
		unnamed := nextPath(filepath.Dir(path), 0, rand.Text())
		if file, err = makeShared(unnamed); err != nil {
			return nil, err
		}
		err = os.Link(unnamed, path)
		_ = errors.Join(file.Close(), os.Remove(unnamed))                                  // if it is left, removeLogs removes it
		if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) { // others were faster
			return nil, err
		}
	}
}

// makeShared makes a file for everybody who can use its directory: its owner, and its group if that can
// write there.
func makeShared(path string) (*os.File, error) {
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
	owner, group, mode := -1, -1, fs.FileMode(0o600)
	if os.Geteuid() == 0 { // others cannot give files away
		owner = int(above.Uid)
	}
	if above.Mode&0o020 != 0 {
		group, mode = int(above.Gid), 0o660
	}
	return errors.Join(file.Chmod(mode), unix.Fchown(int(file.Fd()), owner, group))
}
