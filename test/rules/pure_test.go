package rules

import (
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// impure lists the packages that fsm must not import. Every replica must reach the same state from
// the same log, so the state machine has no clock, goroutines, I/O or randomness.
var impure = []string{"time", "sync", "context", "os", "net", "math/rand", "crypto/rand", "log", "unsafe",
	"runtime", "syscall", "testing", "embed"}

// mapRanges lists the fsm functions that may range over a map, and why the order cannot matter. Do
// not add to it.
var mapRanges = map[string]string{
	"keyspace.data.walkAt": "it sorts the pairs before it visits them",
	"quota.Table.Wrong":    "a check of invariants, which may name any of the wrong accounts",
}

// TestMachineIsPure checks that fsm has no side effects or concurrency.
func TestMachineIsPure(t *testing.T) {
	t.Chdir(treeRoot)
	files := machine(t)
	for _, f := range files {
		for _, spec := range f.ast.Imports {
			if p, _ := strconv.Unquote(spec.Path.Value); under(p, impure) {
				t.Errorf("%s: fsm imports %s", f.at(spec), p)
			}
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt, *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
				t.Errorf("%s: fsm uses goroutines or channels", f.at(n))
			case *ast.UnaryExpr:
				if n.Op == token.ARROW {
					t.Errorf("%s: fsm receives from a channel", f.at(n))
				}
			}
			return true
		})
	}
}

// TestMachineHasNoMapOrder finds every map iteration in fsm, including those through package maps.
func TestMachineHasNoMapOrder(t *testing.T) {
	t.Chdir(treeRoot)
	files, info := checkedMachine(t)
	needed := map[string]bool{}
	for _, f := range files {
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || fn.Body == nil {
				continue
			}
			name := f.ast.Name.Name + "." + functionName(fn)
			for _, n := range mapOrders(fn, info) {
				needed[name] = true
				if mapRanges[name] == "" {
					t.Errorf("%s: %s depends on the order of a map", f.at(n), name)
				}
			}
		}
	}
	for name := range mapRanges {
		if !needed[name] {
			t.Errorf("%s no longer ranges over a map: take it off the list", name)
		}
	}
}

// mapOrders returns the nodes in fn that depend on map order.
func mapOrders(fn *ast.FuncDecl, info *types.Info) []ast.Node {
	var found []ast.Node
	ast.Inspect(fn.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.RangeStmt:
			if over := info.TypeOf(n.X); over != nil {
				if _, ok := over.Underlying().(*types.Map); ok {
					found = append(found, n)
				}
			}
		case *ast.CallExpr:
			switch called(n) {
			case "maps.All", "maps.Keys", "maps.Values", "maps.DeleteFunc":
				found = append(found, n)
			}
		}
		return true
	})
	return found
}

// checkedMachine is machine with the files' types.
func checkedMachine(t *testing.T) ([]*source, *types.Info) {
	// With the build tag nextlevel, this file replaces another.
	files := slices.DeleteFunc(machine(t), func(f *source) bool { return strings.HasSuffix(f.path, "/level_next.go") })
	if len(files) == 0 {
		t.Fatal("no files of fsm")
	}
	packages := map[string][]*ast.File{}
	for _, f := range files {
		packages[f.dir] = append(packages[f.dir], f.ast)
	}
	fset := files[0].fset
	exports := map[string]string{} // the export data of each dependency, from the build cache
	for line := range strings.Lines(run(t, ".", "list", "-deps", "-export", "-f={{.ImportPath}} {{.Export}}", "./fsm")) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	lookup := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	config := types.Config{Importer: importer.ForCompiler(fset, "gc", lookup)}
	info := &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
	}
	for dir, parsed := range packages {
		_, err := config.Check(module+"/"+dir, fset, parsed, info)
		require.NoError(t, err, dir+" does not type-check")
	}
	return files, info
}

// machine returns the non-test files of fsm and the packages below it.
func machine(t *testing.T) []*source {
	var files []*source
	for _, f := range sources(t) {
		if under(f.dir, []string{"fsm"}) && !f.test {
			files = append(files, f)
		}
	}
	return files
}
