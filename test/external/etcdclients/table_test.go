//go:build external

package etcdclients

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

const (
	resultsFile = "testdata/clients.txt"
	manual      = "testdata/clients.md"
)

// A row is the result of one client against one server.
type row struct {
	client, server          string
	counted, freed, elected string
}

func (r row) String() string {
	return strings.Join([]string{r.client, r.server, r.counted, r.freed, r.elected}, " | ")
}

// results reads all recorded rows.
func results(t *testing.T) (all []row) {
	t.Helper()
	text, err := os.ReadFile(resultsFile)
	if err != nil && !os.IsNotExist(err) {
		t.Fatalf("got %v; want a readable or missing file", err)
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(strings.TrimSuffix(line, "\n"), " | "); len(f) == 5 {
			all = append(all, row{f[0], f[1], f[2], f[3], f[4]})
		}
	}
	return all
}

// record adds or updates the row for a client and a server.
func record(t *testing.T, r row) {
	t.Helper()
	all := slices.DeleteFunc(results(t), func(old row) bool { return old.client == r.client && old.server == r.server })
	all = append(all, r)
	slices.SortFunc(all, func(a, b row) int {
		return strings.Compare(strings.ToLower(a.String()), strings.ToLower(b.String()))
	})
	var text strings.Builder
	for _, r := range all {
		text.WriteString(r.String() + "\n")
	}
	require.NoError(t, os.WriteFile(resultsFile, []byte(text.String()), 0o644))
}

// TestTable compares the table in testdata/clients.md with the recording. With -update it rewrites
// it.
func TestTable(t *testing.T) {
	table := "| client | server | counted to 200 | lock of a killed process free after | leaders seen |\n" +
		"|---|---|---|---|---|\n"
	for _, r := range results(t) {
		table += "| " + r.String() + " |\n"
	}
	markdown.Read(t, manual).Table("client", "server").Check(table, *update)
}
