package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/lockd-io/lockd"

// under reports whether p is one of the roots or beneath one.
func under(p string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool {
		return p == root || strings.HasPrefix(p, root+"/")
	})
}

// dependencies returns the import paths of all that the package in dir links.
func dependencies(t *testing.T, dir string) []string {
	t.Helper()
	all, err := listPackages()
	require.NoError(t, err, "go list")
	for line := range strings.Lines(string(all)) {
		if deps, found := strings.CutPrefix(line, module+"/"+dir+" "); found {
			return strings.Fields(deps)
		}
	}
	t.Fatalf("want a package in %s", dir)
	return nil
}

var listPackages = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "list", `-f={{.ImportPath}} {{join .Deps " "}}`, "./...").Output()
})

// A source is one parsed Go file of the module.
type source struct {
	path      string // relative to the module root, with slashes
	dir       string
	test      bool
	generated bool
	fset      *token.FileSet
	ast       *ast.File
}

// at returns n's position, for messages.
func (f *source) at(n ast.Node) string { return f.fset.Position(n.Pos()).String() }

// sources returns every Go file of the module, whatever its build tags. All tests share the result.
func sources(t *testing.T) []*source {
	t.Helper()
	found, err := parseSources()
	if err != nil {
		t.Fatal(err)
	}
	return found
}

var parseSources = sync.OnceValues(func() ([]*source, error) {
	var found []*source
	fset := token.NewFileSet()
	err := filepath.WalkDir(".", func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return skipDir(p, d.Name())
		}
		if !strings.HasSuffix(p, ".go") {
			return nil
		}
		text, err := os.ReadFile(p)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(fset, filepath.ToSlash(p), text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		found = append(found, &source{
			path: filepath.ToSlash(p), dir: path.Dir(filepath.ToSlash(p)),
			test: strings.HasSuffix(p, "_test.go"), generated: ast.IsGenerated(file),
			fset: fset, ast: file,
		})
		return nil
	})
	return found, err
})

// skipDir skips directories that are not part of this module.
func skipDir(p, name string) error {
	if p == "." {
		return nil
	}
	if name == "testdata" || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") {
		return filepath.SkipDir
	}
	if _, err := os.Stat(filepath.Join(p, "go.mod")); err == nil {
		return filepath.SkipDir
	}
	return nil
}

// called returns the name of the called function, qualified with its package if any.
func called(call *ast.CallExpr) string {
	switch fn := call.Fun.(type) {
	case *ast.Ident:
		return fn.Name
	case *ast.SelectorExpr:
		if x, ok := fn.X.(*ast.Ident); ok {
			return x.Name + "." + fn.Sel.Name
		}
	}
	return ""
}

// functionName returns Name or Receiver.Name.
func functionName(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return fn.Name.Name
	}
	receiver := fn.Recv.List[0].Type
	for {
		switch e := receiver.(type) {
		case *ast.StarExpr:
			receiver = e.X
		case *ast.IndexExpr:
			receiver = e.X
		case *ast.IndexListExpr:
			receiver = e.X
		case *ast.Ident:
			return e.Name + "." + fn.Name.Name
		default:
			return fn.Name.Name
		}
	}
}
