package clientconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/setting"
)

// FileName is the name of a client configuration file within a directory.
const FileName = "client.json"

// systemDir holds the configuration for all users of a host.
const systemDir = "/etc/lockd"

// find reads the file that Resolve describes. name is "" if there is none.
func find(path string) (s Settings, name string, err error) {
	if path != "" {
		return read(path)
	}
	path = os.Getenv("LOCKD_CONFIG")
	if path != "" {
		// lockd serve uses the same variable, and the container image sets it.
		if s, name, err = read(path); !errors.Is(err, errNodeFile) {
			return s, name, err
		}
	}
	for _, path := range []string{userDir(), systemDir} {
		// Stat also fails in another user's directory, such as an inherited HOME after sudo -u.
		if _, err := os.Stat(fileAt(path)); err == nil {
			return read(path)
		}
	}
	return Settings{}, "", nil
}

// userDir returns the directory of the user's configuration, or "" if there is no home directory.
func userDir() string {
	if dir := os.Getenv("XDG_CONFIG_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "lockd")
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(home, ".config", "lockd")
}

// fileAt returns path, or the configuration file in it if it is a directory.
func fileAt(path string) string {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return filepath.Join(path, FileName)
	}
	return path
}

// read reads a file, and returns its absolute name. The file names in s are absolute too, so that
// they stay valid for reloading if the program changes its directory.
func read(path string) (s Settings, name string, err error) {
	if name, err = filepath.Abs(fileAt(path)); err != nil {
		return s, "", err
	}
	text, err := setting.ReadText(name)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return s, "", fmt.Errorf("client configuration: %w: run as its owner, or install your own in "+
			"~/.config/lockd ("+docs.At+"docs/operate/install.md#configure-clients)", err)
	case err != nil:
		return s, "", fmt.Errorf("client configuration: %w", err)
	}
	if s, err = parse(text); err != nil {
		return s, "", fmt.Errorf("%s: %w", name, err)
	}
	for _, file := range []*string{&s.CA, &s.Cert, &s.Key, &s.AuthTokenFile} {
		if *file != "" && !filepath.IsAbs(*file) {
			*file = filepath.Join(filepath.Dir(name), *file)
		}
	}
	return s, name, nil
}
