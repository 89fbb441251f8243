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
	const requirement = module + " v%s\n" // a user's build ignores an adapter's replace directive
	for _, c := range []struct{ file, format string }{
		{"CHANGELOG.md", "## [%s]"},
		{"clients/python/src/lockd/__init__.py", `__version__ = "%s"`},
		{"clients/javascript/package.json", `"version": "%s"`},
		{"clients/javascript/src/index.js", "const version = '%s'"},
		{"packaging/helm/lockd/Chart.yaml", "\nversion: %s\n"},
		{"packaging/helm/lockd/Chart.yaml", `appVersion: "%s"`},
		{"packaging/image/compose.yaml", "LOCKD_VERSION:-%s}"},
		{"packaging/kubernetes/job.yaml", "lockd:%s\n"},
		{"lockapi/gocronlockd/go.mod", requirement},
		{"lockapi/kubelockd/go.mod", requirement},
		{"lockapi/manager/prometheus/go.mod", requirement},
		{"lockapi/otellockd/go.mod", requirement},
		{"lockapi/tusdlockd/go.mod", requirement},
	} {
		text, err := os.ReadFile(c.file)
		require.NoError(t, err)
		if want := fmt.Sprintf(c.format, version.Release); !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q", c.file, want)
		}
	}
}
