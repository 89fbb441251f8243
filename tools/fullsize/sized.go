package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
)

// switches are the functions whose behavior depends on -short.
var switches = []string{"testing.Short", "kit.Size", "kit.Large", "rapid.Check", "rapid.MakeCheck"}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// sizedTests returns a package's tests that mention a switch, directly or through their helpers.
// It matches names without their types, so it can select a test too many.
func sizedTests(dir string) ([]string, error) {
	pkg, err := build.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	importable, err := readMentions(dir, pkg.GoFiles)
	if err != nil {
		return nil, err
	}
	for _, name := range importable.sized() {
		if !slices.Contains(switches, pkg.Name+"."+name) {
			return nil, fmt.Errorf("%s: %s depends on -short, which its callers in other packages do not show: "+
				"let them pass the size", dir, name)
		}
	}
	declared, err := readMentions(dir, slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles))
	if err != nil {
		return nil, err
	}
	sized := declared.sized()
	if slices.Contains(sized, "TestMain") {
		return nil, fmt.Errorf("%s: TestMain depends on -short, so every test would run twice: "+
			"let each test ask for its size", dir)
	}
	return onlyTests(sized), nil
}

// onlyTests deletes the names that go test's -run flag does not select from.
func onlyTests(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		return name == "TestMain" || !testName.MatchString(name)
	})
}

// mentions maps each function, method and package variable to the names in its declaration.
type mentions map[string][]string

func readMentions(dir string, files []string) (mentions, error) {
	m := mentions{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				m.add(node.Name.Name, node)
			case *ast.ValueSpec:
				for _, variable := range node.Names {
					m.add(variable.Name, node)
				}
			default:
				return true
			}
			return false
		})
	}
	return m, nil
}

func (m mentions) add(name string, declaration ast.Node) {
	for node := range ast.Preorder(declaration) {
		switch node := node.(type) {
		case *ast.Ident:
			m[name] = append(m[name], node.Name)
		case *ast.SelectorExpr:
			if qualifier, ok := node.X.(*ast.Ident); ok {
				m[name] = append(m[name], qualifier.Name+"."+node.Sel.Name)
			}
		}
	}
}

// sized returns the declarations from which a chain of mentions leads to a switch.
func (m mentions) sized() []string {
	reached := slices.Clone(switches)
	for i := 0; i < len(reached); i++ {
		for name, mentioned := range m {
			if slices.Contains(mentioned, reached[i]) && !slices.Contains(reached, name) {
				reached = append(reached, name)
			}
		}
	}
	return reached[len(switches):]
}
