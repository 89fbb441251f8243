package overlay

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestScriptMarkers(t *testing.T) {
	faultsIn := func(text string) (root string, faults map[string]*Fault, err error) {
		root = t.TempDir()
		require.NoError(t, os.CopyFS(root, fstest.MapFS{"src/a.py": {Data: []byte(text)}}))
		faults, err = Faults(root)
		return root, faults, err
	}
	const tests = "# fault:late\n# fault:late\ndef test_a(self):\n  // fault:late\n  test(\n`it's ${b}`, 'c')\n"
	const source = "# fault:late sent -> now()\na = sent\nb = sent\n  # fault:late 1 -> 22\n  c = 1\n" + tests
	root, faults, err := faultsIn(source)
	require.NoError(t, err)
	require.Equal(t, []ScriptTest{{"src/a.py", "test_a"}, {"src/a.py", "test_a"}, {"src/a.py", "it's ${b}"}},
		faults["late"].ScriptTests)
	to := t.TempDir()
	require.NoError(t, faults["late"].Mutant.CopyScripts(root, "src", to))
	got, err := os.ReadFile(filepath.Join(to, "src", "a.py"))
	require.NoError(t, err)
	if want := strings.NewReplacer("a = sent", "a = now()", "c = 1", "c = 22").Replace(source); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, text := range []string{
		"# fault:late a -> b\nc\n" + tests,
		"# fault:late a -> b\na + a\n" + tests,
		"# fault:late skip\nskip\n" + tests,
		"# fault:late a -> b\na\n# fault:late\na\n",
		tests,
	} {
		if _, _, err := faultsIn(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestInstalledPackagesAreSkipped(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, fstest.MapFS{"src/node_modules/a.js": {Data: []byte("// fault:x\nx\n")}}))
	_, err := Faults(root)
	require.NoError(t, err)
	to := t.TempDir()
	require.NoError(t, Mutant{}.CopyScripts(root, "src", to))
	_, err = os.Stat(filepath.Join(to, "src", "node_modules"))
	require.True(t, os.IsNotExist(err), "node_modules was copied")
}
