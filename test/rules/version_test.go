package rules

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/version"
)

// Each package manager needs the version in its own file.
func TestVersionsAgree(t *testing.T) {
	t.Chdir(treeRoot)
	for _, c := range []struct{ file, format string }{
		{"CHANGELOG.md", "## [%s]"},
		{"clients/python/src/lockd/__init__.py", `__version__ = "%s"`},
		{"package.json", `"version": "%s"`},
		{"clients/javascript/package.json", `"version": "%s"`},
		{"clients/javascript/src/index.js", "const version = '%s'"},
		{"docs/operate/install.md", "npm install ./lockd-%s.tgz"}, // test/release/install runs it
		{"packaging/helm/lockd/Chart.yaml", "\nversion: %s\n"},
		{"packaging/helm/lockd/Chart.yaml", `appVersion: "%s"`},
		{"packaging/image/compose.yaml", "LOCKD_VERSION:-%s}"},
		{"packaging/kubernetes/job.yaml", "lockd:%s\n"},
	} {
		text, err := os.ReadFile(c.file)
		require.NoError(t, err)
		if want := fmt.Sprintf(c.format, version.Release); !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q", c.file, want)
		}
	}
}
