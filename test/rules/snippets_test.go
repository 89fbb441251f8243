package rules

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each line of code in these sections of the frameworks guide and its reference page is run by a
// nightly test.
func TestAdapterSnippets(t *testing.T) {
	t.Chdir(treeRoot)
	guide, err := os.ReadFile("docs/guide/frameworks.md")
	require.NoError(t, err)
	reference, err := os.ReadFile("docs/reference/integrations.md")
	require.NoError(t, err)
	for heading, path := range map[string]string{
		"Go adapters":                      "lockapi/gocronlockd/replicas_test.go",
		"gocron":                           "lockapi/gocronlockd/task_test.go",
		"gocron's locker and elector":      "lockapi/gocronlockd/replicas_test.go",
		"tusd":                             "lockapi/tusdlockd/replicas_test.go",
		"controller-runtime and client-go": "lockapi/kubelockd/replicas_test.go",
		"Vault":                            "test/external/etcdclients/vault_test.go",
	} {
		tested, err := os.ReadFile(path)
		require.NoError(t, err)
		_, section, _ := strings.Cut(string(guide)+string(reference), "# "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n#")
		parts := strings.Split(section, "```")
		require.Greater(t, len(parts), 1, "the guide has no code under the heading "+heading)
		for i := 1; i < len(parts); i += 2 {
			for _, line := range strings.Split(parts[i], "\n")[1:] {
				if !strings.Contains(string(tested), line) {
					t.Errorf("%s does not run this line of the guide: %s", path, line)
				}
			}
		}
	}
}
