package overlay

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// In Python and JavaScript, a comment line "fault:NAME OLD -> NEW" replaces the text OLD, which
// must occur once in the line below it. A line "fault:NAME" above a test says that the test must
// fail with the fault.
var scriptMarker = regexp.MustCompile(`(?m)^[ \t]*(?:#|//) ?fault:(\S+) ?(.*)\n`)

// scriptTest matches further markers, and then a Python test's name or a JavaScript test's title.
var scriptTest = regexp.MustCompile(
	`^(?:.*fault:.*\n)*\s*(?:def (test\w+)|\w+\(\s*(?:'(.*?)'|"(.*?)"|` + "`(.*?)`))")

// A ScriptTest is a test in Python or JavaScript.
type ScriptTest struct {
	File string
	Name string // a method's name, or a title as it is in the source, with any ${placeholders}
}

func isScript(file string) bool { return path.Ext(file) == ".py" || path.Ext(file) == ".js" }

// isInstalled reports whether the entry is a directory of npm packages, which are not our sources.
func isInstalled(entry fs.DirEntry) bool { return entry.IsDir() && entry.Name() == "node_modules" }

// sourceFS omits installed packages from its directories.
type sourceFS struct{ fs.FS }

func (s sourceFS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(s.FS, name)
	return slices.DeleteFunc(entries, isInstalled), err
}

// InScript reports whether the mutant edits Python or JavaScript instead of Go.
func (m Mutant) InScript() bool { return len(m) > 0 && isScript(m[0].File) }

// addScriptMarkers adds the faults that are marked in a script's text.
func addScriptMarkers(faults map[string]*Fault, file, text string) error {
	for _, at := range scriptMarker.FindAllStringSubmatchIndex(text, -1) {
		name := text[at[2]:at[3]]
		action := text[at[4]:at[5]]
		if faults[name] == nil {
			faults[name] = new(Fault)
		}
		if err := faults[name].addScriptMarker(action, file, text, at[1]); err != nil {
			return fmt.Errorf("%s: fault %s: %w", file, name, err)
		}
	}
	return nil
}

// addScriptMarker adds a marker whose line ends before this offset.
func (f *Fault) addScriptMarker(action, file, text string, offset int) error {
	if action != "" {
		line, _, _ := strings.Cut(text[offset:], "\n")
		return f.addReplacement(action, file, line, offset)
	}
	names := scriptTest.FindStringSubmatch(text[offset:])
	if names == nil {
		return errors.New("not above a test")
	}
	f.ScriptTests = append(f.ScriptTests, ScriptTest{file, cmp.Or(names[1:]...)})
	return nil
}

// CopyScripts copies the directory dir of the module at root to the same path under to, and applies
// the mutant there. The mutant must come from Faults, and edit only files in dir.
func (m Mutant) CopyScripts(root, dir, to string) error {
	if err := os.CopyFS(filepath.Join(to, dir), sourceFS{os.DirFS(filepath.Join(root, dir))}); err != nil {
		return err
	}
	for _, e := range slices.Backward(m) { // so that earlier offsets stay valid
		name := filepath.Join(to, e.File)
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(name, slices.Replace(text, e.Start, e.End, []byte(e.New)...), 0o600); err != nil {
			return err
		}
	}
	return nil
}
