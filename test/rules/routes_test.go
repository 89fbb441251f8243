package rules

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

// Many programs serve http.DefaultServeMux, where expvar would publish their command line, and
// net/http/pprof their profiles. The only routes that lockd brings are gRPC's two trace pages,
// which nothing but the program's own build tag can remove. testdata/host shows that they stay
// empty.
func TestImportsAddNoRoutes(t *testing.T) {
	t.Chdir(treeRoot)
	kit.Large(t)
	sources(t) // so that go test's cache notices a change
	stable, _ := listedPackages(t)
	for _, row := range markdown.Read(t, packagesPage).Table("URL", "package").Rows {
		stable = append(stable, strings.Trim(row[1], "`")) // a backend's import path is stable
	}
	ownRoutes := []string{"/own/page", "/own/tree/"}
	const advice = "go list -deps shows what a package links"
	var inMainModule []string
	for _, dir := range stable {
		if _, err := os.Stat(dir + "/go.mod"); err != nil {
			inMainModule = append(inMainModule, dir)
		} else if dir != "lockapi/manager/prometheus" { // its users have chosen Prometheus's client
			routes := routesOf(t, dir, []string{dir}, "package main\nfunc main() { printRoutes() }")
			require.Equal(t, ownRoutes, routes, "the routes of a program that imports %s; %s", dir, advice)
		}
	}
	want := slices.Concat([]string{"/debug/events", "/debug/requests"}, ownRoutes)
	routes := routesOf(t, ".", inMainModule, hostSource(t, "main.go"))
	require.Equal(t, want, routes, "the routes of a program that imports %s; %s", inMainModule, advice)
}

// routesOf runs a program in a module, with some more imports, and returns the routes that it
// prints.
func routesOf(t *testing.T, moduleDir string, imports []string, main string) []string {
	t.Helper()
	blank := "package main\n"
	for _, dir := range imports {
		blank += fmt.Sprintf("import _ %q\n", module+"/"+dir)
	}
	dir := writeFiles(t, map[string]string{
		"main.go": main, "imports.go": blank, "routes.go": hostSource(t, "routes.go"),
	})
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	goRun := []string{"run", "-C", moduleDir, "-tags="} // even if GOFLAGS has grpcnotrace
	program := exec.Command("go", slices.Concat(goRun, files, []string{t.TempDir()})...)
	program.Stderr = t.Output()
	routes, err := program.Output()
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(routes)), "\n")
}

func hostSource(t *testing.T, name string) string {
	t.Helper()
	source, err := os.ReadFile("test/rules/testdata/host/" + name)
	require.NoError(t, err)
	return string(source)
}
