package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// resultsDir has one tracked file for each group. Groups that run side by side, or in different
// worktrees, therefore neither overwrite each other's results nor cause a conflict in a merge.
const resultsDir = ".ci/results/"

type outcome string

const (
	passed  outcome = "pass"
	failed  outcome = "fail"
	skipped outcome = "skip"
)

// A result describes a group's last run.
type result struct {
	Outcome outcome   `json:"result"`
	Commit  string    `json:"commit"`
	Product string    `json:"product"` // see productDigest
	Date    time.Time `json:"date"`
	Seconds int       `json:"seconds"`
	Long    bool      `json:"long"`
}

func (t tier) resultFile(name string) string { return filepath.Join(t.root, resultsDir, name+".json") }

// record replaces a group's result in one step, because another process might be reading it.
func (t tier) record(name string, r result) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	file := t.resultFile(name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	temporary := fmt.Sprint(file, ".", os.Getpid())
	if err := os.WriteFile(temporary, append(text, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(temporary, file)
}

// lastResult returns nil if the group has never run.
func (t tier) lastResult(name string) (r *result, err error) {
	text, err := os.ReadFile(t.resultFile(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, fmt.Errorf("%s: %w: delete the file, and run the group again", t.resultFile(name), err)
	}
	return r, nil
}
