package markdown

import (
	"os"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/yuin/goldmark/ast"
	extension "github.com/yuin/goldmark/extension/ast"
)

// A Table has at least one row, and each row has a cell for each column.
type Table struct {
	Columns []string
	Rows    [][]string

	document Document
	start    int // its offset in the file
}

// Table returns the only table that begins with these columns.
func (d Document) Table(columns ...string) Table {
	d.t.Helper()
	tables := d.tables(columns)
	require.Equal(d.t, 1, len(tables), "%s has several tables that begin with the columns %q", d.name, columns)
	return tables[0]
}

// Rows returns the rows of all tables that begin with these columns. There is at least one.
func (d Document) Rows(columns ...string) (rows [][]string) {
	d.t.Helper()
	for _, table := range d.tables(columns) {
		rows = append(rows, table.Rows...)
	}
	return rows
}

func (d Document) tables(columns []string) (tables []Table) {
	d.t.Helper()
	for _, node := range d.nodes {
		if node.Kind() != extension.KindTableHeader {
			continue
		}
		table := Table{Columns: d.cells(node), document: d, start: d.lineStart(node.FirstChild())}
		if len(table.Columns) < len(columns) || !slices.Equal(table.Columns[:len(columns)], columns) {
			continue
		}
		for row := node.NextSibling(); row != nil; row = row.NextSibling() {
			table.Rows = append(table.Rows, d.cells(row))
		}
		require.NotEmpty(d.t, table.Rows, "%s has no rows below the columns %q", d.name, columns)
		tables = append(tables, table)
	}
	require.NotEmpty(d.t, tables, "%s has no table that begins with the columns %q", d.name, columns)
	return tables
}

func (d Document) cells(row ast.Node) (cells []string) {
	for cell := row.FirstChild(); cell != nil; cell = cell.NextSibling() {
		cells = append(cells, d.textOf(cell))
	}
	return cells
}

// Check compares the table's source with a generated one. With rewrite, it replaces the table in
// the file instead: read the file again before you rewrite another.
func (t Table) Check(want string, rewrite bool) {
	d := t.document
	d.t.Helper()
	const headerLines = 2
	lines := strings.SplitAfter(string(d.source[t.start:]), "\n")
	got := strings.Join(lines[:headerLines+len(t.Rows)], "")
	if rewrite {
		updated := slices.Concat(d.source[:t.start], []byte(want), d.source[t.start+len(got):])
		require.NoError(d.t, os.WriteFile(d.path, updated, 0o644))
		return
	}
	assert.Equal(d.t, want, got, "a table in %s is out of date: use this suite's flag -rewrite or -update", d.name)
}
