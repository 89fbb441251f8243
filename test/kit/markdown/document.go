// Package markdown reads the sections, code blocks and tables of a document, for tests that execute
// it or check its facts. Asking for something that the document lacks stops the test, so that an
// edit cannot leave a test with nothing to check.
package markdown

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"
)

// A Document is a Markdown file, or one of its sections. All strings keep their inline markup.
type Document struct {
	t          testing.TB
	path       string
	name       string     // the path and the section's heading, for failures
	source     []byte     // the whole file
	start, end int        // the section's offsets in source
	nodes      []ast.Node // in the order of the source, including nested ones
}

// Read parses a file.
func Read(t testing.TB, path string) Document {
	t.Helper()
	source, err := os.ReadFile(path)
	require.NoError(t, err)
	root := goldmark.New(goldmark.WithExtensions(extension.Table)).Parser().Parse(text.NewReader(source))
	return Document{t: t, path: path, name: path, source: source, end: len(source), nodes: descendants(root)}
}

func descendants(parent ast.Node) (nodes []ast.Node) {
	for child := parent.FirstChild(); child != nil; child = child.NextSibling() {
		nodes = append(nodes, child)
		nodes = append(nodes, descendants(child)...)
	}
	return nodes
}

// Text returns the document's source.
func (d Document) Text() string { return string(d.source[d.start:d.end]) }

// Headings returns the headings of all levels.
func (d Document) Headings() (headings []string) {
	d.t.Helper()
	for _, node := range d.nodes {
		if node.Kind() == ast.KindHeading {
			headings = append(headings, d.textOf(node))
		}
	}
	require.NotEmpty(d.t, headings, "%s has no headings", d.name)
	return headings
}

// Section returns the first section with a heading, including its subsections.
func (d Document) Section(heading string) Document {
	d.t.Helper()
	first := slices.IndexFunc(d.nodes, func(node ast.Node) bool {
		return node.Kind() == ast.KindHeading && d.textOf(node) == heading
	})
	require.NotEqual(d.t, -1, first, "%s has no heading %q", d.name, heading)
	own := d.nodes[first].(*ast.Heading)
	d.name += " > " + heading
	d.start = d.lineStart(own)
	d.nodes = d.nodes[first+1:]
	for i, node := range d.nodes {
		if next, ok := node.(*ast.Heading); ok && next.Level <= own.Level {
			d.end = d.lineStart(next)
			d.nodes = d.nodes[:i]
			break
		}
	}
	return d
}

func (d Document) textOf(node ast.Node) string { return string(node.Lines().Value(d.source)) }

// lineStart returns the offset of the line in which a node's text begins.
func (d Document) lineStart(node ast.Node) int {
	return bytes.LastIndexByte(d.source[:node.Lines().At(0).Start], '\n') + 1
}
