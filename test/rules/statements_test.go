package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// TestOneStatementPerLine keeps side effects where a reader looks for them.
func TestOneStatementPerLine(t *testing.T) {
	for _, f := range sources(t) {
		if f.generated {
			continue
		}
		for _, finding := range crowdedLines(f) {
			t.Error(finding)
		}
	}
}

// crowdedLines describes each if or switch that begins with a side effect and, outside tests, each
// assignment of three or more values.
func crowdedLines(f *source) (findings []string) {
	for n := range ast.Preorder(f.ast) {
		var head ast.Stmt
		switch n := n.(type) {
		case *ast.IfStmt:
			head = n.Init
		case *ast.SwitchStmt:
			head = n.Init
		case *ast.TypeSwitchStmt:
			head = n.Init
		case *ast.AssignStmt:
			if len(n.Rhs) >= 3 && !f.test {
				findings = append(findings, f.at(n)+": assign each value on its own line")
			}
		}
		if head != nil && !declaresOrSetsErr(head) {
			findings = append(findings, f.at(head)+": move this statement to its own line")
		}
	}
	return findings
}

func declaresOrSetsErr(s ast.Stmt) bool {
	assignment, ok := s.(*ast.AssignStmt)
	if !ok {
		return false
	}
	last, ok := assignment.Lhs[len(assignment.Lhs)-1].(*ast.Ident)
	return assignment.Tok == token.DEFINE || ok && last.Name == "err"
}

func TestCrowdedLines(t *testing.T) {
	for statement, want := range map[string]int{
		"if n++; n > 1 {}":               1,
		"if s.steps += 2; done {}":       1,
		"if a {} else if f(); b {}":      1,
		"switch n = f(); n {}":           1,
		"switch f(); v.(type) {}":        1,
		"a, b, c = 1, 2, 3":              1,
		"a, b, c := 1, 2, 3":             1,
		"a, b = b, a":                    0,
		"a, b, c := f()":                 0,
		"if v, ok := m[k]; ok {}":        0,
		"if n, err = f(); err != nil {}": 0,
	} {
		fset := token.NewFileSet()
		parsed, err := parser.ParseFile(fset, "p.go", "package p; func _() { "+statement+" }", 0)
		require.NoError(t, err)
		if got := crowdedLines(&source{fset: fset, ast: parsed}); len(got) != want {
			t.Errorf("%s: got %q, want %d findings", statement, got, want)
		}
	}
}
