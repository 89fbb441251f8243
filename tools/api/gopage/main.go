// Command gopage prints what `go doc -all` shows for some packages, but as Markdown:
//
//	go run ./tools/api/gopage DIRECTORY...
package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/doc"
	"go/doc/comment"
	"go/format"
	"go/parser"
	"go/token"
	"log"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	var sections []*section
	for _, dir := range os.Args[1:] {
		s, err := load(dir)
		if err != nil {
			log.Fatal(err)
		}
		sections = append(sections, s)
	}
	fmt.Println()
	for _, s := range sections {
		anchor := strings.ReplaceAll(s.ImportPath, "/", "")
		summary := strings.TrimPrefix(s.Synopsis(s.Doc), "Package "+s.Name+" ")
		fmt.Printf("- [`%s`](#%s) %s\n", s.ImportPath, anchor, summary)
	}
	for _, s := range sections {
		s.print()
	}
}

// A section is one package's part of the page.
type section struct {
	*doc.Package
	files *token.FileSet
}

func load(dir string) (*section, error) {
	found, err := build.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	var parsed []*ast.File
	for _, name := range found.GoFiles {
		file, err := parser.ParseFile(files, filepath.Join(dir, name), nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		parsed = append(parsed, file)
	}
	p, err := doc.NewFromFiles(files, parsed, dir)
	return &section{p, files}, err
}

func (s *section) print() {
	fmt.Printf("\n## `%s`\n", s.ImportPath)
	s.printComment(s.Doc)
	s.printValues(s.Consts)
	s.printValues(s.Vars)
	s.printFuncs("###", s.Funcs)
	for _, t := range s.Types {
		fmt.Printf("\n### `%s`\n", t.Name)
		s.printDeclaration(t.Decl, t.Doc)
		s.printValues(t.Consts)
		s.printValues(t.Vars)
		s.printFuncs("####", t.Funcs)
		s.printFuncs("####", t.Methods)
	}
}

func (s *section) printValues(values []*doc.Value) {
	for _, v := range values {
		s.printDeclaration(v.Decl, v.Doc)
	}
}

func (s *section) printFuncs(heading string, funcs []*doc.Func) {
	for _, f := range funcs {
		name := f.Name
		if f.Recv != "" {
			name = strings.TrimPrefix(f.Recv, "*") + "." + name
		}
		fmt.Printf("\n%s `%s`\n", heading, name)
		s.printDeclaration(f.Decl, f.Doc)
	}
}

func (s *section) printDeclaration(declaration ast.Decl, text string) {
	var code strings.Builder
	if err := format.Node(&code, s.files, declaration); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("\n```go\n%s\n```\n", &code)
	s.printComment(text)
}

func (s *section) printComment(text string) {
	if text == "" {
		return
	}
	printer := comment.Printer{
		HeadingLevel: 4,
		HeadingID:    func(*comment.Heading) string { return "" }, // GitHub would print it
		DocLinkURL:   func(*comment.DocLink) string { return "" },
	}
	fmt.Printf("\n%s", printer.Markdown(s.Parser().Parse(text)))
}
