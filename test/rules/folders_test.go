package rules

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// folders lists the top-level folders from the bottom up.
//
// internal is not a layer: Go has no other place for a hidden package that two folders share. Its
// packages rank with lockapi, except those that serve the protocols.
var folders = [][]string{
	{"fsm"},
	{"lockapi", "internal"},
	{"internal/serving"},
	{"transport"},
	{"cluster"},
	{"jepsen"},
	{"cmd"},
	{"clients", "examples", "test", "tools"},
}

// height returns the index in folders of the highest folder that contains dir, or -1.
func height(dir string) int {
	for i, names := range slices.Backward(folders) {
		if under(dir, names) {
			return i
		}
	}
	return -1
}

// TestFoldersDependDownward checks the order of the folders. Tests and their helpers may also use a
// real node, but nothing above it.
func TestFoldersDependDownward(t *testing.T) {
	for _, f := range sources(t) {
		highest := height(f.dir)
		if highest < 0 {
			t.Errorf("%s is in an unknown top-level folder", f.path)
		}
		if f.test || under(f.dir, []string{"internal/testing"}) {
			highest = max(highest, height("cluster"))
		}
		for _, spec := range f.ast.Imports {
			imported, _ := strconv.Unquote(spec.Path.Value)
			dir, ours := strings.CutPrefix(imported, module+"/")
			if ours && height(dir) > highest {
				t.Errorf("%s imports %s, which is in a higher folder", f.path, dir)
			}
		}
	}
}
