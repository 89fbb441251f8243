package markdown

import (
	"github.com/stretchr/testify/require"
	"github.com/yuin/goldmark/ast"
)

// A Block is a fenced or indented code block.
type Block struct {
	Intro    string // the last paragraph before it
	Language string // empty if it is indented, or its fence names none
	Code     string // ends with a newline
}

// Blocks returns all code blocks. There is at least one.
func (d Document) Blocks() (blocks []Block) {
	d.t.Helper()
	var intro string
	for _, node := range d.nodes {
		switch node := node.(type) {
		case *ast.Paragraph:
			intro = d.textOf(node)
		case *ast.CodeBlock:
			blocks = append(blocks, Block{Intro: intro, Code: d.textOf(node)})
		case *ast.FencedCodeBlock:
			blocks = append(blocks, Block{Intro: intro, Language: string(node.Language(d.source)), Code: d.textOf(node)})
		}
	}
	require.NotEmpty(d.t, blocks, "%s has no code block", d.name)
	return blocks
}

// Samples returns the code of each block in a language. There is at least one.
func (d Document) Samples(language string) (samples []string) {
	d.t.Helper()
	for _, block := range d.Blocks() {
		if block.Language == language {
			samples = append(samples, block.Code)
		}
	}
	require.NotEmpty(d.t, samples, "%s has no code block in the language %q", d.name, language)
	return samples
}

// Sample returns the code of the only block in a language.
func (d Document) Sample(language string) string {
	d.t.Helper()
	samples := d.Samples(language)
	require.Len(d.t, samples, 1, "%s has several code blocks in the language %q", d.name, language)
	return samples[0]
}
