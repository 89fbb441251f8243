package runtimes

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

var update = flag.Bool("update", false, "rewrite the tables of hosts in testdata/hosts.md")

const tableHead = "| host | tested with | what it needs |\n|---|---|---|\n"

// TestGuides compares each language's table with the rows and their pinned versions.
func TestGuides(t *testing.T) {
	for language, hosts := range map[string][]host{"Python": pythonHosts(), "JavaScript": javascriptHosts()} {
		page := markdown.Read(t, "testdata/hosts.md")
		page.Section(language).Table("host", "tested with").Check(table(t, hosts), *update)
	}
}

func table(t *testing.T, hosts []host) string {
	all := readPins(t)
	text := tableHead
	for _, h := range hosts {
		var tested []string
		for _, name := range h.packages {
			versions := all.versions(name, h.rows)
			require.NotEmpty(t, versions, "no row of "+h.name+" has a pinned version of "+name)
			tested = append(tested, name+" "+strings.Join(versions, " and "))
		}
		text += fmt.Sprintf("| %s | %s | %s |\n", h.title, strings.Join(tested, ", "), cmp.Or(h.setting, "nothing"))
	}
	return text
}

// versions returns the distinct versions of a package that the rows run.
func (p pins) versions(name string, rows []row) (versions []string) {
	for _, r := range rows {
		version := cmp.Or(p[r.environment][name], p[npm][name])
		if version != "" && !slices.Contains(versions, version) {
			versions = append(versions, version)
		}
	}
	return versions
}
