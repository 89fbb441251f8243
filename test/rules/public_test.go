package rules

import (
	"go/doc"
	"maps"
	"slices"
	"strings"
	"testing"
)

// TestPublicPackages checks that each package that the reference lists by name has a package
// comment, and an example that go test runs.
func TestPublicPackages(t *testing.T) {
	t.Chdir(treeRoot)
	named := slices.Concat(listedPackages(t))
	public := map[string]bool{}
	hasComment := map[string]bool{}
	hasExample := map[string]bool{}
	for _, f := range sources(t) {
		switch name := f.ast.Name.Name; {
		case f.test:
			if slices.ContainsFunc(doc.Examples(f.ast), func(e *doc.Example) bool { return e.Output != "" }) {
				hasExample[f.dir] = true
			}
		case slices.Contains(named, f.dir):
			public[f.dir] = true
			if strings.HasPrefix(f.ast.Doc.Text(), "Package "+name+" ") {
				hasComment[f.dir] = true
			}
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(public)) {
		if !hasComment[dir] {
			t.Errorf("%s is public, but has no package comment", dir)
		}
		if !hasExample[dir] {
			t.Errorf("%s is public, but has no example with an Output comment", dir)
		}
	}
}
