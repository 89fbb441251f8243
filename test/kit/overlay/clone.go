package overlay

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A source is a parsed Go file.
type source struct {
	text   string
	parsed *ast.File
}

// readSource parses a file, given by its slash-separated path from root.
func readSource(root, name string) (*source, error) {
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
	return &source{string(text), parsed}, err
}

func (f *source) offset(p token.Pos) int { return int(p - f.parsed.FileStart) }

func (f *source) textOf(n ast.Node) string { return f.text[f.offset(n.Pos()):f.offset(n.End())] }

func (f *source) line(p token.Pos) int { return 1 + strings.Count(f.text[:f.offset(p)], "\n") }

// edited returns the text from start to end with the edits, which must lie in that range.
func (f *source) edited(start, end int, edits []Edit) string {
	var text strings.Builder
	for _, e := range slices.SortedStableFunc(slices.Values(edits), func(a, b Edit) int { return a.Start - b.Start }) {
		text.WriteString(f.text[start:e.Start] + e.New)
		start = e.End
	}
	return text.String() + f.text[start:end]
}

// clonable returns the function whose body contains e. It returns nil if there is none, or if a
// copy would behave differently: recover works only in the function that was deferred.
func (f *source) clonable(e Edit) *ast.FuncDecl {
	for _, d := range f.parsed.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if ok && fn.Body != nil && f.offset(fn.Body.Lbrace) < e.Start && e.End <= f.offset(fn.Body.Rbrace) &&
			!strings.Contains(f.textOf(fn), "recover()") {
			return fn
		}
	}
	return nil
}

// clone returns a copy of fn that is called name and has the edits. Compiler errors and stack
// traces show name as its file.
func (f *source) clone(fn *ast.FuncDecl, name string, edits []Edit) string {
	rename := Edit{Start: f.offset(fn.Name.Pos()), End: f.offset(fn.Name.End()), New: name}
	text := f.edited(f.offset(fn.Pos()), f.offset(fn.End()), append(edits, rename))
	return fmt.Sprintf("\n//line /%s:%d\n%s\n", name, f.line(fn.Pos()), text)
}

// probe returns the edits that record when fn reaches mutant i, which makes the edit e. Most
// survivors only move a boundary, as from < to <=. They are reached when both operands are equal,
// and other mutants when their statement begins.
func (f *source) probe(fn *ast.FuncDecl, i int, e Edit) []Edit {
	insert := func(at token.Pos, text string) Edit { return Edit{e.File, f.offset(at), f.offset(at), text} }
	reached := fmt.Sprintf("mutantReached(%d);", i)
	edits := []Edit{insert(fn.Body.Lbrace+1, reached)}
	ast.PreorderStack(fn.Body, nil, func(n ast.Node, parents []ast.Node) bool {
		if e.Start < f.offset(n.Pos()) || f.offset(n.End()) < e.End {
			return false
		}
		if x, ok := n.(*ast.BinaryExpr); ok && f.offset(x.OpPos) == e.Start && boundaries[x.Op] == e.New {
			edits = []Edit{
				insert(x.Pos(), fmt.Sprintf("mutantCompare(%d, ", i)), {e.File, e.Start, e.End, ","},
				insert(x.End(), ") "+x.Op.String()+" 0"),
			}
		} else if s, ok := n.(ast.Stmt); ok && len(parents) > 0 && isListed(s, parents[len(parents)-1]) {
			edits = []Edit{insert(s.Pos(), reached)}
		}
		return true
	})
	return edits
}

var boundaries = map[token.Token]string{token.LSS: "<=", token.LEQ: "<", token.GTR: ">=", token.GEQ: ">"}

// isListed reports whether another statement can be inserted before s.
func isListed(s ast.Stmt, parent ast.Node) bool {
	switch s.(type) {
	case *ast.CaseClause, *ast.CommClause:
		return false
	}
	switch parent := parent.(type) {
	case *ast.BlockStmt, *ast.CaseClause:
		return true
	case *ast.CommClause:
		return s != parent.Comm
	}
	return false
}

// signature returns a function's text up to its body, with a name for each parameter, and
// statements that call a function %s with the same arguments, and return.
func (f *source) signature(fn *ast.FuncDecl) (text, call string) {
	written := f.offset(fn.Pos())
	unnamed := 0
	names := func(fields *ast.FieldList) []string {
		var all []string
		for _, field := range fields.List {
			idents := field.Names
			if idents == nil {
				idents = []*ast.Ident{{NamePos: field.Type.Pos()}} // of length 0
			}
			for _, id := range idents {
				name := id.Name
				if name == "" || name == "_" {
					name = fmt.Sprintf("unnamed%d", unnamed)
					unnamed++
					text += f.text[written:f.offset(id.Pos())] + name + " "
					written = f.offset(id.End())
				}
				if _, variadic := field.Type.(*ast.Ellipsis); variadic {
					name += "..."
				}
				all = append(all, name)
			}
		}
		return all
	}
	call = "%s"
	switch {
	case fn.Recv != nil:
		call = names(fn.Recv)[0] + ".%s"
	case fn.Type.TypeParams != nil:
		call += "[" + strings.Join(names(fn.Type.TypeParams), ", ") + "]"
	}
	call += "(" + strings.Join(names(fn.Type.Params), ", ") + "); "
	if fn.Type.Results != nil {
		call = "return " + call
	} else {
		call += "return; "
	}
	return text + f.text[written:f.offset(fn.Body.Lbrace)], call
}
