package rules

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

// Each line of code in these sections of the frameworks guide is run by a nightly test.
func TestAdapterSnippets(t *testing.T) {
	t.Chdir(treeRoot)
	guide := markdown.Read(t, "docs/guide/frameworks.md")
	for _, c := range []struct {
		section markdown.Document
		path    string
	}{
		{guide.Section("Go adapters"), "lockapi/gocronlockd/replicas_test.go"},
		{guide.Section("gocron"), "lockapi/gocronlockd/task_test.go"},
		{guide.Section("tusd"), "lockapi/tusdlockd/replicas_test.go"},
		{guide.Section("controller-runtime and client-go"), "lockapi/kubelockd/replicas_test.go"},
		{guide.Section("Vault"), "test/external/etcdclients/vault_test.go"},
	} {
		tested, err := os.ReadFile(c.path)
		require.NoError(t, err)
		for _, block := range c.section.Blocks() {
			for line := range strings.SplitSeq(block.Code, "\n") {
				if !strings.Contains(string(tested), line) {
					t.Errorf("%s does not run this line of the guide: %s", c.path, line)
				}
			}
		}
	}
}
