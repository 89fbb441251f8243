package overlay

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
)

// In Python and JavaScript, a comment line "fault:NAME OLD -> NEW" replaces the text OLD, which
// must occur once in the line below it.
const scriptMarker = `(?m)^[ \t]*(?:#|//) ?fault:(\S+) ?(.*)\n(.*)`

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
	for _, at := range regexp.MustCompile(scriptMarker).FindAllStringSubmatchIndex(text, -1) {
		name := text[at[2]:at[3]]
		action := text[at[4]:at[5]]
		line := text[at[6]:at[7]]
		if faults[name] == nil {
			faults[name] = new(Fault)
		}
		if err := faults[name].addReplacement(action, file, line, at[6]); err != nil {
			return fmt.Errorf("%s: fault %s: %w", file, name, err)
		}
	}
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
