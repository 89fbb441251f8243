package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
)

const (
	fileLinesMax     = 400 // except tests and generated code
	functionLinesMax = 70
)

// longFunctions lists the functions that may exceed functionLinesMax, and why. Do not add to it; an
// unneeded entry fails the test. A function that only returns a table is exempt.
var longFunctions = map[string]string{}

// mutableVariables lists the package variables that are allowed to change.
var mutableVariables = map[string]string{
	"porttest.tried":       "ports that tests of one process have used",
	"clustertest.parallel": "tests that run in parallel, which package testing does not report",
	"backend.schemes":      "the scheme table of Open, as in database/sql",
	"bench.pythonWorkload": "a file that go:embed includes",
	"story.books":          "files that go:embed includes",
	"ui.files":             "files that go:embed includes",
}

// TestSize keeps a file to one idea and a function to one screen.
func TestSize(t *testing.T) {
	needed := map[string]bool{}
	for _, f := range sources(t) {
		if f.generated || f.test {
			continue
		}
		if f.lines > fileLinesMax {
			t.Errorf("%s has %d lines, more than %d: it holds more than one idea", f.path, f.lines, fileLinesMax)
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			lines := f.fset.Position(fn.End()).Line - f.fset.Position(fn.Pos()).Line + 1
			name := f.dir + "." + functionName(fn)
			if lines <= functionLinesMax || isTable(fn) {
				continue
			}
			needed[name] = true
			if longFunctions[name] == "" {
				t.Errorf("%s: %s has %d lines, more than %d", f.at(fn), name, lines, functionLinesMax)
			}
		}
	}
	for name := range longFunctions {
		if !needed[name] {
			t.Errorf("%s is no longer too long: take it off the list", name)
		}
	}
}

// isTable reports whether fn only declares constants and returns a literal. Such a function is an
// immutable table.
func isTable(fn *ast.FuncDecl) bool {
	for i, statement := range fn.Body.List {
		switch statement := statement.(type) {
		case *ast.DeclStmt:
			if statement.Decl.(*ast.GenDecl).Tok != token.CONST {
				return false
			}
		case *ast.ReturnStmt:
			if i != len(fn.Body.List)-1 || len(statement.Results) != 1 {
				return false
			}
			literal, ok := statement.Results[0].(*ast.CompositeLit)
			return ok && !holdsCode(literal)
		default:
			return false
		}
	}
	return false
}

func holdsCode(n ast.Node) bool {
	found := false
	ast.Inspect(n, func(n ast.Node) bool {
		_, isFunction := n.(*ast.FuncLit)
		found = found || isFunction
		return !found
	})
	return found
}

// TestPackages checks that every package has a doc comment and a descriptive name.
func TestPackages(t *testing.T) {
	documented := map[string]bool{}
	for _, f := range sources(t) {
		switch name := f.ast.Name.Name; name {
		case "util", "utils", "common", "helper", "helpers", "types", "misc":
			t.Errorf("%s: package %s needs a descriptive name", f.path, name)
		}
		if !f.test {
			documented[f.dir] = documented[f.dir] || f.ast.Doc != nil && !f.generated
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(documented)) {
		if !documented[dir] && !onlyGenerated(t, dir) {
			t.Errorf("%s: no package comment", dir)
		}
	}
}

func onlyGenerated(t *testing.T, dir string) bool {
	for _, f := range sources(t) {
		if f.dir == dir && !f.test && !f.generated {
			return false
		}
	}
	return true
}

// TestNoInit checks that importing a package has no side effects, other than registering a
// backend's URL schemes.
func TestNoInit(t *testing.T) {
	for _, f := range sources(t) {
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if ok && !f.generated && fn.Recv == nil && fn.Name.Name == "init" && !registersSchemes(fn) {
				t.Errorf("%s: init has effects", f.at(fn))
			}
		}
	}
}

func registersSchemes(fn *ast.FuncDecl) bool {
	return !slices.ContainsFunc(fn.Body.List, func(s ast.Stmt) bool {
		statement, ok := s.(*ast.ExprStmt)
		if !ok {
			return true
		}
		call, ok := statement.X.(*ast.CallExpr)
		return !ok || called(call) != "backend.Register"
	})
}

// TestErrorsAreDocumented checks that every exported error has a comment.
func TestErrorsAreDocumented(t *testing.T) {
	for _, f := range sources(t) {
		for _, spec := range packageVariables(f) {
			for _, name := range spec.Names {
				if strings.HasPrefix(name.Name, "Err") && spec.Doc == nil && spec.Comment == nil {
					t.Errorf("%s: %s has no comment", f.at(name), name.Name)
				}
			}
		}
	}
}

// TestNoMutableVariables checks that every package variable is initialized where it is declared,
// and that no code assigns to any part of it or takes its address.
func TestNoMutableVariables(t *testing.T) {
	byDir := map[string][]*source{}
	for _, f := range sources(t) {
		if !f.generated && !f.test {
			byDir[f.dir] = append(byDir[f.dir], f)
		}
	}
	for dir, files := range byDir {
		declared := map[string]bool{}
		for _, f := range files {
			for _, spec := range packageVariables(f) {
				for _, name := range spec.Names {
					if full := path.Base(dir) + "." + name.Name; mutableVariables[full] != "" || name.Name == "_" {
						continue
					}
					declared[name.Name] = true
					if len(spec.Values) == 0 {
						t.Errorf("%s: package variable %s starts empty, so something must change it", f.at(name), name.Name)
					}
				}
			}
		}
		for _, f := range files {
			for _, id := range changed(f) {
				if declared[id.Name] {
					t.Errorf("%s: package variable %s is changed", f.at(id), id.Name)
				}
			}
		}
	}
}

// packageVariables lists the var declarations of a file, outside functions.
func packageVariables(f *source) []*ast.ValueSpec {
	var specs []*ast.ValueSpec
	for _, d := range f.ast.Decls {
		decl, ok := d.(*ast.GenDecl)
		if !ok || decl.Tok != token.VAR {
			continue
		}
		for _, s := range decl.Specs {
			spec := s.(*ast.ValueSpec)
			if spec.Doc == nil && len(decl.Specs) == 1 {
				spec.Doc = decl.Doc
			}
			specs = append(specs, spec)
		}
	}
	return specs
}

// changed returns the package variables that the file's functions assign to, in whole or in part,
// or take the address of.
func changed(f *source) []*ast.Ident {
	var ids []*ast.Ident
	add := func(e ast.Expr) {
		if id := root(e); id != nil && ofPackage(f, id) {
			ids = append(ids, id)
		}
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if n.Tok != token.DEFINE {
				for _, left := range n.Lhs {
					add(left)
				}
			}
		case *ast.IncDecStmt:
			add(n.X)
		case *ast.UnaryExpr:
			if n.Op == token.AND {
				add(n.X)
			}
		case *ast.CallExpr:
			if name := called(n); (name == "delete" || name == "clear") && len(n.Args) > 0 {
				add(n.Args[0])
			}
		}
		return true
	})
	return ids
}

// ofPackage reports whether id has package scope: the parser left it unresolved, or resolved it to
// one of the file's package variables.
func ofPackage(f *source, id *ast.Ident) bool {
	if id.Obj == nil {
		return true
	}
	spec, ok := id.Obj.Decl.(*ast.ValueSpec)
	return ok && slices.Contains(packageVariables(f), spec)
}

// root returns the variable at the root of an expression: a in a.b[c].d.
func root(e ast.Expr) *ast.Ident {
	switch e := e.(type) {
	case *ast.Ident:
		return e
	case *ast.SelectorExpr:
		return root(e.X)
	case *ast.IndexExpr:
		return root(e.X)
	case *ast.ParenExpr:
		return root(e.X)
	case *ast.StarExpr:
		return root(e.X)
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

// TestChanged checks that the rule against mutable variables sees through fields, elements and
// pointers, and ignores locals of the same name.
func TestChanged(t *testing.T) {
	const text = `package p
var a, b, c, d, e, f, g = 1, 2, 3, 4, 5, 6, 7
func change() { a = 1; b.x[2] = 1; c++; use(&d); delete(e, 1) }
func leave() { f := 1; f = 2; use(g) }
`
	fset := token.NewFileSet()
	parsed, err := parser.ParseFile(fset, "p.go", text, 0)
	require.NoError(t, err)
	var names []string
	for _, id := range changed(&source{fset: fset, ast: parsed}) {
		names = append(names, id.Name)
	}
	if got := strings.Join(names, " "); got != "a b c d e" {
		t.Errorf("changed: %s", got)
	}
}

// TestNothingIsSkipped forbids skips, because a skipped test looks like a pass. Add a test's
// prerequisites to "make deps", or put the test behind a build tag.
func TestNothingIsSkipped(t *testing.T) {
	skips := regexp.MustCompile(`\b[tb]b?\.Skip(f|Now)?\(|(?m)^(\[.*\] *)?skip\b`)
	eachFile(t, func(path string, text []byte) {
		if path == "clients/clients_test.go" { // make test warns of a missing interpreter, and CI fails
			return
		}
		if found := skips.Find(text); found != nil {
			t.Errorf("%s: got %s; want nil", path, found)
		}
	}, "_test.go", ".txtar")
}
