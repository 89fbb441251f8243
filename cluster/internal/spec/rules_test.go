//go:build !race

// Nothing here is concurrent, and the race detector would make it slow.

package spec

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/overlay"
)

const (
	root = "../../../"
	page = root + "docs/internals/leases.md"
)

// citing lists the packages that implement the rules.
var citing = []string{
	"fsm", "cluster/plumbing/backup", "lockapi/plumbing/session/lease", "cluster/internal/replication/clock",
	"cluster/internal/replication/leader", "lockapi/plumbing/session", "cluster/internal/membership/autopilot",
}

// matches returns the first group of each match in a file.
func matches(t *testing.T, file, pattern string) (all []string) {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		all = append(all, match[1])
	}
	return all
}

// droppable returns the ways in which a model can drop a rule, such as T1 and T7_term.
func droppable(t *testing.T, model string) []string {
	return strings.Split(matches(t, model+".pml", `mtype = \{ (.*) \}`)[0], ", ")
}

// Each safety rule is defined once, cited by the code, and has a counterexample in a model. The
// code and the models cite no other. Every rule has a planted fault.
func TestRules(t *testing.T) {
	var safety []string
	for _, row := range markdown.Read(t, page).Rows("rule", "", "otherwise") {
		safety = append(safety, row[0])
	}
	others := matches(t, page, `\*\*([A-Z]\d)\*\*`)

	refuted := make(map[string]bool)
	for model := range systems {
		traces := readTraces(t, model)
		for _, way := range droppable(t, model) {
			if !slices.ContainsFunc(traces, func(tr trace) bool { return tr.title == withoutRule+way }) {
				t.Errorf("%s has no counterexample without %s: run make spec ARGS=-rewrite", model, way)
			}
			rule, _, _ := strings.Cut(way, "_")
			refuted[rule] = true
		}
	}
	wantRules(t, "the models drop", refuted, safety)

	cited := make(map[string]bool)
	for _, pkg := range citing {
		files, err := filepath.Glob(root + pkg + "/*.go")
		require.NoError(t, err)
		for _, file := range files {
			for _, rule := range matches(t, file, `\(([TLRCW]\d)\)`) {
				cited[rule] = cited[rule] || !strings.HasSuffix(file, "_test.go")
			}
		}
	}
	maps.DeleteFunc(cited, func(_ string, byCode bool) bool { return !byCode })
	wantRules(t, "the code cites", cited, slices.Concat(safety, others))
	wantFaults(t, slices.Concat(safety, others))
}

// wantFaults checks that the last cell of each rule's row lists planted faults.
func wantFaults(t *testing.T, rules []string) {
	faults, err := overlay.Faults(root)
	require.NoError(t, err)
	listed := make(map[string][]string)
	for _, row := range markdown.Read(t, page).Rows("rule") {
		rule := strings.Trim(row[0], "*")
		listed[rule] = append(listed[rule], row[len(row)-1])
	}
	for _, rule := range rules {
		require.Len(t, listed[rule], 1, "want one row for %s", rule)
		for name := range strings.SplitSeq(listed[rule][0], ",") {
			if faults[strings.Trim(name, " `")] == nil {
				t.Errorf("%s names %q, which is not a planted fault", rule, name)
			}
		}
	}
}

func wantRules(t *testing.T, what string, set map[string]bool, defined []string) {
	t.Helper()
	got, want := slices.Sorted(maps.Keys(set)), slices.Sorted(slices.Values(defined))
	if !slices.Equal(got, want) {
		t.Errorf("%s\n%v, but the page defines\n%v", what, got, want)
	}
}
