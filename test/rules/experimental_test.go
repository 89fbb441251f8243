package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// experimentalMark is the paragraph of a doc comment that exempts a declaration, a field or a group
// of constants from the stable API, together with its members.
const experimentalMark = "Experimental: it can change or be removed in a minor release."

// isMarked reports whether n has a doc comment with experimentalMark.
func isMarked(n ast.Node) bool {
	var doc *ast.CommentGroup
	switch n := n.(type) {
	case *ast.FuncDecl:
		doc = n.Doc
	case *ast.GenDecl:
		doc = n.Doc
	case *ast.TypeSpec:
		doc = n.Doc
	case *ast.ValueSpec:
		doc = n.Doc
	case *ast.Field:
		doc = n.Doc
	}
	return hasMark(doc)
}

func hasMark(doc *ast.CommentGroup) bool {
	return slices.Contains(strings.Split(strings.TrimSpace(doc.Text()), "\n\n"), experimentalMark)
}

// isExperimental reports whether the declaration of object, or one around it, is marked. It goes by
// position, so that a mark also applies where the object is embedded or its type has an alias.
func (p apiPrinter) isExperimental(object types.Object) bool {
	if object.Pkg() == nil || !strings.HasPrefix(object.Pkg().Path(), module+"/") {
		return false
	}
	at := p.fset.Position(object.Pos())
	name := path.Join(strings.TrimPrefix(object.Pkg().Path(), module+"/"), path.Base(at.Filename))
	text, err := os.ReadFile(name) // sources omits the adapters, which are modules
	require.NoError(p.t, err)
	return isMarkedAt(p.t, string(text), at.Line)
}

// isMarkedAt reports whether a line of a Go file is part of something that is marked.
func isMarkedAt(t *testing.T, text string, line int) bool {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "", text, parser.ParseComments|parser.SkipObjectResolution)
	require.NoError(t, err)
	for n := range ast.Preorder(file) {
		if isMarked(n) && fset.Position(n.Pos()).Line <= line && line <= fset.Position(n.End()).Line {
			return true
		}
	}
	return false
}

func TestWhatAMarkCovers(t *testing.T) {
	t.Chdir(treeRoot)
	const mark = "// Some text.\n//\n// " + experimentalMark + "\n"
	for _, code := range []string{
		mark + "func Yes() {}\nfunc No() {}",
		mark + "const (\nFirst = iota\nYes\n)\nconst No = 0",
		mark + "type T struct {\nYes int\n}\ntype No int",
		"var (\n" + mark + "Yes int\nNo int\n)",
		"type (\n" + mark + "Yes int\nNo int\n)",
		"type No struct {\n" + mark + "Yes int\n}",
	} {
		for name, want := range map[string]bool{"Yes": true, "No": false} {
			text := "package p\n" + code
			before, _, _ := strings.Cut(text, name)
			assert.Equal(t, want, isMarkedAt(t, text, strings.Count(before, "\n")+1), "%s in:\n%s", name, code)
		}
	}
}

// A mark in other words would tell users one thing, and the list of stable names another.
func TestExperimentalMarksAreExact(t *testing.T) {
	t.Chdir(treeRoot)
	for _, f := range sources(t) {
		for _, comment := range f.ast.Comments {
			if strings.Contains(comment.Text(), "Experimental:") {
				assert.True(t, hasMark(comment), "%s: want the paragraph %q",
					f.fset.Position(comment.Pos()), experimentalMark)
			}
		}
	}
}
