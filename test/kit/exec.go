package kit

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Run runs a program, and stops the test with its output if it fails.
func Run(t testing.TB, args ...string) {
	t.Helper()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: got %v\n%s\nwant no error", strings.Join(args, " "), err, out)
	}
}

// Build compiles a main package with the given flags of go build, and returns the program's path.
func Build(t testing.TB, pkg string, flags ...string) (program string) {
	t.Helper()
	program = filepath.Join(t.TempDir(), filepath.Base(pkg))
	Run(t, slices.Concat([]string{"go", "build"}, flags, []string{"-o", program, pkg})...)
	return program
}
