package rules

import (
	"go/doc"
	"maps"
	"slices"
	"strings"
	"testing"
)

// publicPackagesMax limits the packages that other modules can import, because each is a promise
// of compatibility.
const publicPackagesMax = 30

// TestPublicPackages checks that there are few importable packages, and that each has a package
// comment and an example that go test runs.
func TestPublicPackages(t *testing.T) {
	public := map[string]bool{}
	hasComment := map[string]bool{}
	hasExample := map[string]bool{}
	for _, f := range sources(t) {
		switch name := f.ast.Name.Name; {
		case f.test:
			if slices.ContainsFunc(doc.Examples(f.ast), func(e *doc.Example) bool { return e.Output != "" }) {
				hasExample[f.dir] = true
			}
		case name != "main" && !slices.Contains(strings.Split(f.dir, "/"), "internal"):
			public[f.dir] = true
			if strings.HasPrefix(f.ast.Doc.Text(), "Package "+name+" ") {
				hasComment[f.dir] = true
			}
		}
	}
	dirs := slices.Sorted(maps.Keys(public))
	if len(dirs) > publicPackagesMax {
		t.Errorf("%d public packages, more than %d: move those that users do not need under an internal directory: %v",
			len(dirs), publicPackagesMax, dirs)
	}
	for _, dir := range dirs {
		if !hasComment[dir] {
			t.Errorf("%s is public, but has no package comment", dir)
		}
		if !hasExample[dir] {
			t.Errorf("%s is public, but has no example with an Output comment", dir)
		}
	}
}
