//go:build linux && long

package clients_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

func TestPlantedPython(t *testing.T) {
	t.Parallel()
	python := needPython(t)
	checkFaults(t, "python", func(file, name string) []string {
		return []string{python, "-m", "unittest", "--failfast", "-k", "*." + name, file}
	})
}

func TestPlantedJavaScript(t *testing.T) {
	t.Parallel()
	node := needNode(t)
	checkFaults(t, "javascript", func(file, title string) []string {
		return []string{node, "--test-name-pattern=" + titlePattern(title), file}
	})
}

var placeholder = regexp.MustCompile(`\$\{.*?\}`)

// titlePattern returns a pattern for all titles that a template can yield.
func titlePattern(template string) string {
	parts := placeholder.Split(template, -1)
	for i, part := range parts {
		parts[i] = regexp.QuoteMeta(part)
	}
	return "^" + strings.Join(parts, ".*") + "$"
}

// checkFaults checks that each test that names a fault passes without it, and fails with it. The
// faults are planted in copies of the package. command returns the command that runs one test.
func checkFaults(t *testing.T, pkg string, command func(file, name string) []string) {
	faults, err := overlay.Faults(pkg)
	require.NoError(t, err)
	require.NotEmpty(t, faults)
	runIn := func(t *testing.T, root string, test overlay.ScriptTest) (string, error) {
		dir, file := filepath.Split(test.File)
		return run(t, filepath.Join(root, dir), small, command(file, test.Name)...)
	}
	faultsOf := map[overlay.ScriptTest][]string{}
	for name, fault := range faults {
		for _, test := range fault.ScriptTests {
			faultsOf[test] = append(faultsOf[test], name)
		}
	}
	for test, names := range faultsOf {
		t.Run(test.Name, func(t *testing.T) {
			t.Parallel()
			out, err := runIn(t, pkg, test)
			require.NoError(t, err, "the test fails without a fault:\n%s", out)
			for _, name := range names {
				t.Run(name, func(t *testing.T) {
					copied := t.TempDir()
					require.NoError(t, faults[name].Mutant.CopyScripts(pkg, ".", copied))
					out, err := runIn(t, copied, test)
					require.Error(t, err, "the test passes with the fault")
					require.Contains(t, out, "AssertionError", "the fault only crashes the test")
				})
			}
		})
	}
}
