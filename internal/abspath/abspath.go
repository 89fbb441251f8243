// Package abspath makes paths independent of the working directory, which a program that embeds
// lockd can change at any time.
package abspath

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

// Resolve replaces each relative path with an absolute one for the same file. An empty path stays
// empty. Symbolic links in a path are kept, because deployments replace files by changing them.
func Resolve(paths ...*string) error {
	for _, path := range paths {
		if *path == "" || filepath.IsAbs(*path) {
			continue
		}
		resolved, err := absolute(*path)
		if err != nil {
			return fmt.Errorf("cannot resolve a name, so use an absolute path: working directory: %w", err)
		}
		*path = resolved
	}
	return nil
}

// absolute avoids filepath.Abs on Unix, where it trusts $PWD and removes "..". If $PWD is a link
// from /app/current to /app/releases/7, "../data" would become another directory, and "data" would
// move with the next release.
func absolute(path string) (string, error) {
	if runtime.GOOS == "windows" {
		return filepath.Abs(path)
	}
	dir, err := syscall.Getwd()
	return strings.TrimSuffix(dir, "/") + "/" + strings.TrimPrefix(path, "./"), err
}
