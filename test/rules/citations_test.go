package rules

import (
	"go/ast"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/internal/docs"
)

// citation matches a page's path, with the start of its URL and its anchor if it has them.
var citation = regexp.MustCompile(`(` + regexp.QuoteMeta(docs.At) + `)?((?:docs|test)/[\w/-]+\.md)(?:#([\w-]+))?`)

// A string that can reach a user cites a page by its URL, and the page and its heading exist.
func TestMessagesCitePages(t *testing.T) {
	t.Chdir(treeRoot)
	cited := 0
	for _, f := range sources(t) {
		if f.test || under(f.dir, []string{"tools", "test/kit/golden"}) { // their users have a clone
			continue
		}
		prefix := make(map[ast.Node]string) // of the literals that follow docs.At
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BinaryExpr:
				if strings.HasSuffix(types.ExprString(n.X), "docs.At") {
					prefix[n.Y] = docs.At
				}
			case *ast.BasicLit:
				cited += checkCitations(t, f.at(n), prefix[n]+strings.Trim(n.Value, "\"`"))
			}
			return true
		})
	}
	assert.Greater(t, cited, 30, "want the test to find the citations")
}

// So do the clients' strings, and the files that users install or copy, including their comments.
func TestShippedFilesCitePages(t *testing.T) {
	t.Chdir(treeRoot)
	comment := regexp.MustCompile(`(?ms)""".*?"""|^\s*(//|#|/?\*)[^\n]*`)
	eachFile(t, func(path string, text []byte) {
		switch {
		case under(path, []string{"clients/python/src", "clients/javascript/src", "transport/web"}):
			checkCitations(t, path, comment.ReplaceAllString(string(text), ""))
		case under(path, []string{"packaging", "clients/python/pyproject.toml"}):
			checkCitations(t, path, string(text))
		}
	}, ".py", ".js", ".html", ".toml", ".yaml", ".json", ".tpl", ".txt", ".service", ".timer")
}

// checkCitations checks each citation in text, and returns their number.
func checkCitations(t *testing.T, where, text string) int {
	t.Helper()
	all := citation.FindAllStringSubmatch(text, -1)
	for _, m := range all {
		location, page, anchor := m[1], m[2], m[3]
		if location == "" {
			t.Errorf("%s: a user cannot find %s: put docs.At, or its value, before it", where, page)
		}
		if _, err := os.Stat(page); err != nil {
			t.Errorf("%s: there is no %s", where, page)
		} else if anchor != "" && !slices.Contains(anchorsOf(t, page), anchor) {
			t.Errorf("%s: %s has no heading #%s", where, page, anchor)
		}
	}
	return len(all)
}
