package rules

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The programs in testdata compile. Patterns such as ./... skip them, and nightly tests run them.
func TestProgramsInTestdata(t *testing.T) {
	t.Chdir(treeRoot)
	list := []string{"list", "-export"}
	eachFile(t, func(path string, source []byte) {
		if strings.HasPrefix(path, "test/") && strings.Contains(path, "/testdata/") &&
			bytes.Contains(source, []byte("\npackage main\n")) {
			list = append(list, "./"+filepath.Dir(path))
		}
	}, ".go")
	out, err := exec.Command("go", list...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
