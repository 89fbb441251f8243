package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const isolatePackage = module + "/test/kit/isolate"

// settingsReaders read the developer's settings, or start a process that might.
var settingsReaders = []string{
	module + "/lockapi/plumbing/clientconfig", "os/exec", "github.com/rogpeppe/go-internal/testscript",
}

// An importGraph has the imports of all the repository's modules, whatever their build tags.
type importGraph struct {
	packages map[string][]string   // by import path, without tests
	tests    map[string][]testFile // by import path
}

type testFile struct {
	path       string
	constraint string // when it is compiled; empty for always
	imports    []string
}

func TestGoTestsAreIsolated(t *testing.T) {
	t.Chdir(treeRoot)
	g := readImports(t)
	require.Contains(t, g.tests, module+"/examples/payment", "want the tests of other modules too")
	for pkg, files := range g.tests {
		for _, file := range files {
			imports := append(slices.Clone(file.imports), pkg)
			if !g.reaches(imports, settingsReaders...) {
				continue
			}
			for _, other := range files {
				if other.constraint == "" || other.constraint == file.constraint {
					imports = append(imports, other.imports...)
				}
			}
			if !g.reaches(imports, isolatePackage) {
				t.Errorf("%s could reach a developer's cluster: add import _ %q", file.path, isolatePackage)
			}
		}
	}
}

// The clients' tests also run without go test.
func TestClientTestsAreIsolated(t *testing.T) {
	t.Chdir(treeRoot)
	for pattern, isolation := range map[string]string{
		"clients/python/tests/test_*.py":    `(?m)^(import|from) world\b`,
		"clients/javascript/test/*.test.js": `'\./(script|timed|world)\.js';`,
	} {
		files, _ := filepath.Glob(pattern)
		require.NotEmpty(t, files, pattern)
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			if !regexp.MustCompile(isolation).Match(text) {
				t.Errorf("%s could reach a developer's cluster: want an import that matches %s", file, isolation)
			}
		}
	}
}

// reaches reports whether the imports, or theirs in turn, include one of the targets.
func (g *importGraph) reaches(imports []string, targets ...string) bool {
	seen := make(map[string]bool)
	for queue := slices.Clone(imports); len(queue) > 0; queue = queue[1:] {
		if slices.Contains(targets, queue[0]) {
			return true
		}
		if !seen[queue[0]] {
			seen[queue[0]] = true
			queue = append(queue, g.packages[queue[0]]...)
		}
	}
	return false
}

func readImports(t *testing.T) *importGraph {
	g := &importGraph{packages: make(map[string][]string), tests: make(map[string][]testFile)}
	require.NoError(t, filepath.WalkDir(".", func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "node_modules", "testdata"}, d.Name()):
			return filepath.SkipDir
		case !strings.HasSuffix(p, ".go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), p, nil, parser.ImportsOnly|parser.ParseComments)
		if err != nil {
			return err
		}
		var imports []string
		for _, spec := range file.Imports {
			imports = append(imports, strings.Trim(spec.Path.Value, `"`))
		}
		pkg := path.Join(module, path.Dir(p))
		if strings.HasSuffix(p, "_test.go") {
			g.tests[pkg] = append(g.tests[pkg], testFile{p, constraintOf(p, file), imports})
		} else {
			g.packages[pkg] = append(g.packages[pkg], imports...)
		}
		return nil
	}))
	return g
}

func constraintOf(name string, file *ast.File) string {
	if len(file.Comments) > 0 {
		if constraint, found := strings.CutPrefix(file.Comments[0].List[0].Text, "//go:build "); found {
			return constraint
		}
	}
	if strings.HasSuffix(name, "_linux_test.go") {
		return "linux"
	}
	return ""
}
