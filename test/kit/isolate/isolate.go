// Package isolate keeps tests away from the developer's clusters. Importing it, or package kit, has
// two effects on a test process and on the processes that inherit its environment:
//
//   - No LOCKD_* variable is set.
//   - The user's client configuration is replaced by one with a backend that does not exist. It
//     hides /etc/lockd too. So a client that a test has pointed nowhere fails, instead of
//     connecting to the default port.
//
// test/rules checks that every package that needs it imports it.
package isolate

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	// doneVariable tells a test binary that another test has started it, and chosen its variables.
	doneVariable = "TEST_ISOLATED"

	clientConfig = `{"backend": "this-test-names-no-cluster://"}`
)

// TestMain would be too late for a package variable that reads the environment.
func init() {
	if !testing.Testing() || os.Getenv(doneVariable) != "" || !runsTests(os.Args) {
		return
	}
	if err := replaceEnvironment(); err != nil {
		panic(fmt.Errorf("isolate: %w", err))
	}
}

// runsTests reports whether a test binary runs as itself. Some tests also run it as another
// program, such as lockd, in an environment that they build from nothing.
func runsTests(args []string) bool {
	if len(args) == 1 {
		return strings.HasSuffix(args[0], ".test")
	}
	return strings.HasPrefix(args[1], "-test.")
}

func replaceEnvironment() error {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "LOCKD_") {
			if err := os.Unsetenv(name); err != nil {
				return err
			}
		}
	}
	dir, err := configHome()
	if err != nil {
		return err
	}
	return errors.Join(os.Setenv("XDG_CONFIG_HOME", dir), os.Setenv(doneVariable, "1"))
}

// configHome returns a directory with clientConfig, and with links to the user's configuration of
// other programs, such as go, git and pip. LOCKD_CONFIG cannot do this: lockd serve reads it too.
//
// The directory is in the cache and named after its content, because nothing runs after the tests
// that could remove it.
func configHome() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	original := cmp.Or(os.Getenv("XDG_CONFIG_HOME"), filepath.Join(os.Getenv("HOME"), ".config"))
	entries, _ := os.ReadDir(original) // then there is nothing to link
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return e.Name() == "lockd" })
	var targets []string
	for _, entry := range entries {
		targets = append(targets, filepath.Join(original, entry.Name()))
	}
	sum := sha256.Sum256(fmt.Append(nil, clientConfig, targets))
	dir := filepath.Join(cache, "lockd-test-config", fmt.Sprintf("%x", sum[:8]))
	return dir, fill(dir, targets)
}

// fill creates what dir lacks. Many test processes do that concurrently.
func fill(dir string, targets []string) error {
	if err := os.MkdirAll(filepath.Join(dir, "lockd"), 0o755); err != nil {
		return err
	}
	for _, target := range targets {
		if err := os.Symlink(target, filepath.Join(dir, filepath.Base(target))); err != nil && !os.IsExist(err) {
			return err
		}
	}
	file := filepath.Join(dir, "lockd", "client.json")
	if _, err := os.Stat(file); err == nil {
		return nil
	}
	partial := fmt.Sprint(file, ".", os.Getpid())
	if err := os.WriteFile(partial, []byte(clientConfig), 0o644); err != nil {
		return err
	}
	return os.Rename(partial, file)
}
