package overlay

import (
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"os"
	"path"
	"strings"
)

// A Fault is a bug that is planted by hand. In production code, a line "//fault:NAME ACTION" marks
// the statement or case below it:
//
//	skip         do not execute the statement
//	twice        execute it twice
//	return       return zero values before it
//	true, false  force the condition of an if or a case, or the result of a return
//	OLD -> NEW   replace the text OLD, which must occur once in its first line
//
// All markers with the same name are applied together. A line "//fault:NAME" above a test says that
// the test must fail with the fault. Replace text only if no other action fits, because a rename
// can break such a marker. Python and JavaScript have no other action: see scriptMarker.
type Fault struct {
	Mutant      Mutant
	Tests       []Test
	ScriptTests []ScriptTest
}

// A Test is a top-level test function.
type Test struct{ Package, Name string }

const (
	markerPrefix = "//fault:"
	arrow        = " -> "
)

// Faults returns the faults that are marked under root, by name. It fails if a marker does not fit
// its statement, or if a test names a fault that does not exist.
func Faults(root string) (map[string]*Fault, error) {
	faults := map[string]*Fault{}
	tree := sourceFS{os.DirFS(root)}
	var errs []error
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && isScript(name) && entry.Type().IsRegular() {
			text, err := fs.ReadFile(tree, name)
			errs = append(errs, addScriptMarkers(faults, name, string(text)))
			return err
		}
		if err != nil || !strings.HasSuffix(name, ".go") {
			return err
		}
		if text, err := fs.ReadFile(tree, name); err != nil || !strings.Contains(string(text), markerPrefix) {
			return err
		}
		f, err := readSource(root, name)
		if err != nil {
			return err
		}
		for _, group := range f.parsed.Comments {
			for _, c := range group.List {
				if err := f.addMarker(faults, name, c); err != nil {
					errs = append(errs, fmt.Errorf("%s:%d: %s: %w", name, f.line(c.Pos()), c.Text, err))
				}
			}
		}
		return nil
	})
	for name, fault := range faults {
		if len(fault.Mutant) == 0 {
			errs = append(errs, fmt.Errorf("fault %s of %v marks no statement", name, fault.Tests))
		}
	}
	return faults, errors.Join(append(errs, err)...)
}

// addMarker adds c to faults if it is a marker.
func (f *source) addMarker(faults map[string]*Fault, file string, c *ast.Comment) error {
	marker, ok := strings.CutPrefix(c.Text, markerPrefix)
	if !ok {
		return nil
	}
	name, action, _ := strings.Cut(marker, " ")
	if faults[name] == nil {
		faults[name] = new(Fault)
	}
	fault := faults[name]
	node, results := f.below(c.End())
	if fn, ok := node.(*ast.FuncDecl); ok && action == "" && strings.HasPrefix(fn.Name.Name, "Test") {
		fault.Tests = append(fault.Tests, Test{"./" + path.Dir(file), fn.Name.Name})
		return nil
	}
	stmt, ok := node.(ast.Stmt)
	if !ok {
		return errors.New("not above a statement or a test")
	}
	if strings.Contains(action, arrow) {
		line, _, _ := strings.Cut(f.textOf(stmt), "\n")
		return fault.addReplacement(action, file, line, f.offset(stmt.Pos()))
	}
	target, before, after := f.plant(action, stmt, results)
	if target == nil {
		return errors.New("the action does not apply to this statement")
	}
	start, end := f.offset(target.Pos()), f.offset(target.End())
	fault.Mutant = append(fault.Mutant, Edit{file, start, start, before}, Edit{file, end, end, after})
	return nil
}

// addReplacement adds the action "OLD -> NEW" for a line that starts at this offset in its file.
func (f *Fault) addReplacement(action, file, line string, offset int) error {
	old, replacement, ok := strings.Cut(action, arrow)
	if !ok || strings.Count(line, old) != 1 {
		return errors.New("want OLD -> NEW, with OLD once in the next line")
	}
	start := offset + strings.Index(line, old)
	f.Mutant = append(f.Mutant, Edit{file, start, start + len(old), replacement})
	return nil
}

// below returns the statement or function that follows pos, with only comments in between, and the
// results of the innermost function around it.
func (f *source) below(pos token.Pos) (node ast.Node, results *ast.FieldList) {
	rest := strings.TrimSpace(f.text[f.offset(pos):])
	for strings.HasPrefix(rest, "//") {
		_, rest, _ = strings.Cut(rest, "\n")
		rest = strings.TrimSpace(rest)
	}
	for n := range ast.Preorder(f.parsed) {
		if n.Pos() > pos {
			if _, comment := n.(*ast.CommentGroup); !comment && strings.TrimSpace(f.text[f.offset(n.Pos()):]) == rest {
				return n, results
			}
		} else if fn, ok := n.(*ast.FuncDecl); ok && pos < n.End() {
			results = fn.Type.Results
		} else if fn, ok := n.(*ast.FuncLit); ok && pos < n.End() {
			results = fn.Type.Results
		}
	}
	return nil, nil
}

// plant returns the node to which an action applies, or nil, and the code to insert around it. The
// original code stays, so that its variables and imports remain in use.
func (f *source) plant(action string, stmt ast.Stmt, results *ast.FieldList) (target ast.Node, before, after string) {
	var conditions []ast.Expr
	simple := true // it can be wrapped in a block
	switch s := stmt.(type) {
	case *ast.IfStmt:
		conditions = []ast.Expr{s.Cond}
	case *ast.CaseClause:
		conditions, simple = s.List, false
	case *ast.ReturnStmt:
		conditions = s.Results
	case *ast.AssignStmt:
		simple = s.Tok != token.DEFINE
	case *ast.DeclStmt, *ast.CommClause:
		simple = false
	}
	switch {
	case action == "true" && len(conditions) == 1:
		return conditions[0], "(", ") || true"
	case action == "false" && len(conditions) == 1:
		return conditions[0], "(", ") && false"
	case action == "skip" && simple:
		return stmt, "if false { ", " }"
	case action == "twice" && simple:
		return stmt, "for range 2 { ", " }"
	case action == "return":
		var zeros []string
		for i := 0; results != nil && i < len(results.List); i++ {
			field := results.List[i]
			for range max(1, len(field.Names)) {
				zeros = append(zeros, "*new("+f.textOf(field.Type)+")")
			}
		}
		return stmt, "return " + strings.Join(zeros, ", ") + "; ", ""
	}
	return nil, "", ""
}
