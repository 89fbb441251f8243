package runtimes

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the tables of hosts in docs/reference")

const tableHead = "| host | tested with | what it needs |\n|---|---|---|\n"

// TestGuides compares each page's table with the rows and their pinned versions.
func TestGuides(t *testing.T) {
	written := regexp.MustCompile(regexp.QuoteMeta(tableHead) + `(\|.*\n)*`)
	for path, hosts := range map[string][]host{
		"../../../docs/reference/python-runtimes.md":     pythonHosts(),
		"../../../docs/reference/javascript-runtimes.md": javascriptHosts(),
	} {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		got, want := written.FindString(string(text)), table(t, hosts)
		switch {
		case got == "":
			t.Errorf("%s has no table that begins with %q", path, tableHead)
		case got != want && *update:
			require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), got, want, 1)), 0o644))
		case got != want:
			t.Errorf("the table in %s does not match the rows: run this test with -update to write\n%s", path, want)
		}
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
