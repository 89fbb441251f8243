package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

// A mutant replaces one operator.
type mutant struct {
	overlay.Edit
	line, column int
	old          string
	source       string // the line, for the report
}

func (m *mutant) String() string {
	return fmt.Sprintf("%s:%d:%d: %s to %s", m.File, m.line, m.column, m.old, m.New)
}

// replacements has the new operator for each of gremlins' mutation types, which its report omits.
// Gremlins' INVERT_NEGATIVES is missing because it duplicates ARITHMETIC_BASE.
var replacements = map[string]map[string]string{
	"ARITHMETIC_BASE":       {"+": "-", "-": "+", "*": "/", "/": "*", "%": "*"},
	"CONDITIONALS_BOUNDARY": {"<": "<=", "<=": "<", ">": ">=", ">=": ">"},
	"CONDITIONALS_NEGATION": {"==": "!=", "!=": "==", "<": ">=", "<=": ">", ">": "<=", ">=": "<"},
	"INCREMENT_DECREMENT":   {"++": "--", "--": "++"},
	"INVERT_ASSIGNMENTS":    {"+=": "-=", "-=": "+=", "*=": "/=", "/=": "*="},
	"INVERT_LOGICAL":        {"&&": "||", "||": "&&"},
	"INVERT_LOOPCTRL":       {"break": "continue", "continue": "break"},
}

// command runs a program in dir and returns its standard output.
func command(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

const gremlins = "github.com/go-gremlins/gremlins/cmd/gremlins@v0.6.0"

// generate returns gremlins' mutants of the files, in source order. With more, it also enables the
// mutation types that are off by default.
//
// Gremlins only lists them: it would compile and test the whole package for each mutant. Even a dry
// run tests all packages, so it gets a module with the files in testdata, which go ignores.
func (r *runner) generate(ctx context.Context, files []string, more bool) ([]mutant, error) {
	module := filepath.Join(r.scratch, "gremlins")
	texts := map[string][]byte{"go.mod": []byte("module empty\n"), "empty.go": []byte("package empty\n")}
	for _, name := range files {
		text, err := os.ReadFile(filepath.Join(r.root, name))
		if err != nil {
			return nil, err
		}
		texts["testdata/"+name] = text
	}
	for name, text := range texts {
		name = filepath.Join(module, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, text, 0o600)); err != nil {
			return nil, err
		}
	}
	args := []string{"run", gremlins, "unleash", "--dry-run", "--workers=1", "--output=report.json"}
	if more {
		args = append(args, "--invert-assignments", "--invert-logical", "--invert-loopctrl")
	}
	out, err := command(ctx, module, "go", args...)
	if err != nil || strings.Contains(out, "No results to report") {
		return nil, err
	}
	report, err := os.ReadFile(filepath.Join(module, "report.json"))
	if err != nil {
		return nil, err
	}
	return parseReport(report, texts)
}

// parseReport returns the mutants in gremlins' JSON report about the files in texts.
func parseReport(data []byte, texts map[string][]byte) (all []mutant, err error) {
	var report struct {
		Files []struct {
			Name      string `json:"file_name"`
			Mutations []struct {
				Type         string
				Line, Column int
			}
		}
	}
	if err := json.Unmarshal(data, &report); err != nil {
		return nil, err
	}
	for _, file := range report.Files {
		lines := strings.SplitAfter(string(texts[file.Name]), "\n")
		for _, at := range file.Mutations {
			line := lines[at.Line-1]
			m := mutant{line: at.Line, column: at.Column, source: strings.TrimSpace(line)}
			for old, replacement := range replacements[at.Type] {
				if strings.HasPrefix(line[at.Column-1:], old) && len(old) > len(m.old) {
					m.old, m.New = old, replacement
				}
			}
			if m.old == "" {
				continue
			}
			m.File = strings.TrimPrefix(file.Name, "testdata/")
			m.Start = len(strings.Join(lines[:at.Line-1], "")) + at.Column - 1
			m.End = m.Start + len(m.old)
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b mutant) int {
		return cmp.Or(cmp.Compare(a.File, b.File), a.Start-b.Start, cmp.Compare(a.New, b.New))
	})
	return all, nil
}

var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// changedLines returns the lines that "git diff --unified=0 --no-prefix" adds, by file.
func changedLines(diff string) map[string][]int {
	changed := map[string][]int{}
	var file string
	for line := range strings.SplitSeq(diff, "\n") {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = name
		} else if hunk := hunkHeader.FindStringSubmatch(line); hunk != nil {
			first, _ := strconv.Atoi(hunk[1])
			count, _ := strconv.Atoi(cmp.Or(hunk[2], "1"))
			for i := range count {
				changed[file] = append(changed[file], first+i)
			}
		}
	}
	return changed
}
