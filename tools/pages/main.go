// Command pages copies the documentation to a directory, for the site, the archives and the
// packages. Run it in the repository's root:
//
//	go run ./tools/pages DIRECTORY
//
// It copies README.md, the pages in docs, and every page and picture that their links lead to. Each
// keeps its path, so links between them still work. A link to any other file, such as source code,
// is changed to point to the repository. A link to a missing file is an error.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/lockd-io/lockd/internal/docs"
)

var (
	// link matches the end of a Markdown link, up to its anchor, unless the target is a URL.
	link = regexp.MustCompile(`\]\([^()\s:#]+[#)]`)
	// copied lists the extensions of pages and pictures.
	copied = []string{".md", ".png", ".svg"}
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: pages DIRECTORY")
		os.Exit(2)
	}
	if err := copyPages(os.DirFS("."), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func copyPages(repository fs.FS, dir string) error {
	files := []string{"README.md"}
	failures := fs.WalkDir(repository, "docs", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".md" {
			files = append(files, name)
		}
		return err
	})
	for i := 0; i < len(files); i++ { // files grows
		content, err := fs.ReadFile(repository, files[i])
		if err != nil {
			return err
		}
		if path.Ext(files[i]) == ".md" {
			content = link.ReplaceAllFunc(content, func(match []byte) []byte {
				end := len(match) - 1
				target := path.Join(path.Dir(files[i]), string(match[len("]("):end]))
				if _, err := fs.Stat(repository, target); err != nil {
					failures = errors.Join(failures, fmt.Errorf("%s: broken link to %s", files[i], target))
				} else if !slices.Contains(copied, path.Ext(target)) {
					return fmt.Appendf(nil, "](%s%s%c", docs.At, target, match[end])
				} else if !slices.Contains(files, target) {
					files = append(files, target)
				}
				return match
			})
		}
		if err := write(filepath.Join(dir, files[i]), content); err != nil {
			return err
		}
	}
	return failures
}

func write(name string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, content, 0o644)
}
