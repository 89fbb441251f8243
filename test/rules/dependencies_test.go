//go:build external

package rules

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The replace directive in go-packages.md is still needed with the newest raft-boltdb, and
// still helps. This test needs the module proxy.
func TestNewerMemberlistNeedsReplace(t *testing.T) {
	t.Chdir(treeRoot)
	example, err := os.ReadFile("examples/embed/main.go")
	require.NoError(t, err)
	dir := newModule(t, string(example))
	online := func(args ...string) (string, error) {
		cmd := exec.Command("go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	must := func(args ...string) string {
		t.Helper()
		out, err := online(args...)
		require.NoError(t, err, out)
		return strings.TrimSpace(out)
	}
	for _, name := range []string{"memberlist", "raft-boltdb/v2"} {
		path := "github.com/hashicorp/" + name
		must("mod", "edit", "-require="+path+"@"+must("list", "-m", "-f={{.Version}}", path+"@latest"))
	}
	if out, err := online("list", "-mod=mod", "-deps"); err == nil {
		t.Fatal("the newest memberlist and raft-boltdb build together: upgrade them along with raft and go-hclog, " +
			"and remove the replace directive from go-packages.md")
	} else if !strings.Contains(out, droppedPackage) {
		t.Fatalf("the build fails for another reason: %s", out)
	}
	must("mod", "edit", "-replace="+documentedReplace(t))
	must("list", "-mod=mod", "-export")
}
