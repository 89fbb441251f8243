// Package overlay builds programs from modified source, with the -overlay flag of the go command.
// The source tree is not changed, so no release can contain a planted fault.
package overlay

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// A Change replaces a text in a file of the module.
type Change struct {
	File     string // from the module's root, with slashes
	Old, New string // Old is in the file exactly once
}

// apply returns a file's text with the change. It returns an error if the old text is not
// there exactly once, or if nothing changes.
func (c Change) apply(text []byte) ([]byte, error) {
	if n := bytes.Count(text, []byte(c.Old)); n != 1 || c.Old == c.New {
		return nil, fmt.Errorf("its old text is %d times in %s", n, c.File)
	}
	return bytes.Replace(text, []byte(c.Old), []byte(c.New), 1), nil
}

// Mutant returns the change as a Mutant of the module at root.
func (c Change) Mutant(root string) (Mutant, error) {
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(c.File)))
	if err != nil {
		return nil, err
	}
	if _, err := c.apply(text); err != nil {
		return nil, err
	}
	start := bytes.Index(text, []byte(c.Old))
	return Mutant{{c.File, start, start + len(c.Old), c.New}}, nil
}

// Write writes the changed files into a directory, and a description for the go
// command's -overlay. Several changes may be of one file. It returns an error if an old
// text is not in its file exactly once, or if nothing changes.
func Write(root, dir string, changes ...Change) (description string, err error) {
	return Mutant(nil).Write(root, dir, changes...)
}

// Write is like the function Write, but applies the mutant first.
func (m Mutant) Write(root, dir string, changes ...Change) (description string, err error) {
	texts, err := m.apply(root)
	if err != nil {
		return "", err
	}
	for _, c := range changes {
		text, known := []byte(texts[c.File]), texts[c.File] != ""
		if !known {
			if text, err = os.ReadFile(filepath.Join(root, filepath.FromSlash(c.File))); err != nil {
				return "", err
			}
		}
		if text, err = c.apply(text); err != nil {
			return "", err
		}
		texts[c.File] = string(text)
	}
	return write(root, dir, texts)
}

// apply returns the files that m edits, by path.
func (m Mutant) apply(root string) (map[string]string, error) {
	edits := make(map[string][]Edit)
	for _, e := range m {
		edits[e.File] = append(edits[e.File], e)
	}
	texts := make(map[string]string)
	for name := range edits {
		f, err := readSource(root, name)
		if err != nil {
			return nil, err
		}
		texts[name] = f.edited(0, len(f.text), edits[name])
	}
	return texts, nil
}

// write writes texts, by their path from the root, and the description.
func write(root, dir string, texts map[string]string) (description string, err error) {
	replace := make(map[string]string)
	for name, text := range texts {
		changed := filepath.Join(dir, fmt.Sprintf("changed%d.go", len(replace)))
		if err := os.WriteFile(changed, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, filepath.FromSlash(name))] = changed
	}
	content, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	if err != nil {
		return "", err
	}
	description = filepath.Join(dir, "overlay.json")
	return description, os.WriteFile(description, content, 0o600)
}
