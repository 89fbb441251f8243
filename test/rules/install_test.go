package rules

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func fileText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// A user's build ignores an adapter's replace directive, and downloads the required version.
// Whether the adapter compiles with that version is for test/release/install to find.
func TestAdaptersRequireAnExistingVersion(t *testing.T) {
	t.Chdir(treeRoot)
	requirement := regexp.MustCompile(regexp.QuoteMeta(module) + ` v(\S+)\n`)
	commit := regexp.MustCompile(`\d{14}-[0-9a-f]{12}$`)
	changelog, adapters := fileText(t, "CHANGELOG.md"), 0
	eachFile(t, func(path string, text []byte) {
		if !under(path, []string{"lockapi"}) {
			return
		}
		adapters++
		match := requirement.FindStringSubmatch(string(text))
		require.NotNil(t, match, "%s must require lockd", path)
		dated := regexp.MustCompile(`(?m)^## \[` + regexp.QuoteMeta(match[1]) + `\] - \d`)
		if !commit.MatchString(match[1]) && !dated.MatchString(changelog) {
			t.Errorf("%s requires v%s, which is neither a commit nor released", path, match[1])
		}
	}, ".mod")
	assert.NotZero(t, adapters, "want the test to find the adapters")
}

// npm installs only the root of a git repository, so the root has a second manifest for the client.
func TestRootManifestMirrorsTheClient(t *testing.T) {
	t.Chdir(treeRoot)
	const directory = "clients/javascript/"
	var root, client map[string]any
	relative := strings.ReplaceAll(fileText(t, "package.json"), directory, "")
	require.NoError(t, json.Unmarshal([]byte(relative), &root))
	require.NoError(t, json.Unmarshal([]byte(fileText(t, directory+"package.json")), &client))
	for _, key := range []string{"name", "license", "engines", "main", "types", "exports", "dependencies"} {
		assert.Equal(t, client[key], root[key], key)
	}
	assert.Subset(t, root["files"], client["files"])
}

// A link would not do: git checks it out as text on Windows, and npm does not pack it.
func TestClientsHaveTheLicense(t *testing.T) {
	t.Chdir(treeRoot)
	for _, client := range []string{"clients/python", "clients/javascript"} {
		assert.Equal(t, fileText(t, "LICENSE"), fileText(t, client+"/LICENSE"), client)
	}
}
