package rules

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

// eachFile visits the repository's files that have one of the suffixes. It skips .git, which
// changes concurrently, node_modules, and bin, where `make release` leaves notes with links for
// another location.
func eachFile(t *testing.T, visit func(path string, text []byte), suffixes ...string) {
	t.Helper()
	err := filepath.WalkDir(".", func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.IsDir() && (entry.Name() == ".git" || entry.Name() == "node_modules" || path == "bin") {
			return filepath.SkipDir
		}
		wanted := func(suffix string) bool { return strings.HasSuffix(path, suffix) }
		if err != nil || entry.IsDir() || !slices.ContainsFunc(suffixes, wanted) {
			return err
		}
		text, err := os.ReadFile(path)
		visit(path, text)
		return err
	})
	require.NoError(t, err)
}

// Every test name in a document is an existing test, or a prefix of one.
func TestDocumentsNameTests(t *testing.T) {
	t.Chdir(treeRoot)
	var there []string
	declared := regexp.MustCompile(`\nfunc (Test\w+|Fuzz\w+|Benchmark\w+)\(`)
	eachFile(t, func(_ string, source []byte) {
		for _, m := range declared.FindAllSubmatch(source, -1) {
			there = append(there, string(m[1]))
		}
	}, "_test.go")
	stories, err := filepath.Glob("test/story/*.txt")
	require.NoError(t, err)
	edges, err := filepath.Glob("fsm/testdata/edges/*.txt")
	require.NoError(t, err)
	story := make(map[string]bool)
	for _, path := range append(stories, edges...) {
		story[strings.TrimSuffix(filepath.Base(path), ".txt")] = true
	}
	named := regexp.MustCompile(`\b(Test[A-Z]\w+|Fuzz[A-Z]\w+)\b`)
	stored := regexp.MustCompile("stor(?:y|ies|ybooks?) ((?:`\\w+`(?:, )?)+)")
	eachFile(t, func(document string, text []byte) {
		for _, name := range named.FindAllString(string(text), -1) {
			if !slices.ContainsFunc(there, func(test string) bool { return strings.HasPrefix(test, name) }) {
				t.Errorf("%s: there is no %s", document, name)
			}
		}
		for _, m := range stored.FindAllStringSubmatch(string(text), -1) {
			for _, name := range strings.Split(m[1], ", ") {
				name = strings.Trim(name, "`")
				if name != "" && !story[name] {
					t.Errorf("%s: there is no story %q", document, name)
				}
			}
		}
	}, ".md", "raftpatch/doc.go")
}

// Every source file or directory that a document names exists. A file's directory may be omitted.
func TestDocumentsNameFiles(t *testing.T) {
	t.Chdir(treeRoot)
	var there []string
	err := filepath.WalkDir(".", func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.IsDir() && (entry.Name() == ".git" || entry.Name() == "node_modules" || path == "bin") {
			return filepath.SkipDir
		}
		there = append(there, "/"+path)
		return err
	})
	require.NoError(t, err)
	named := regexp.MustCompile(
		"`((?:[\\w.-]+/)*[\\w-]+\\.(?:go|proto)|(?:cluster|cmd|fsm|jepsen|lockapi|transport)/[\\w./-]*\\w)/?`")
	eachFile(t, func(document string, text []byte) {
		if document == "docs/internals/track-record.md" {
			return // it also names files in hashicorp/raft
		}
		for _, m := range named.FindAllSubmatch(text, -1) {
			name := "/" + string(m[1])
			if !slices.ContainsFunc(there, func(path string) bool { return strings.HasSuffix(path, name) }) {
				t.Errorf("%s: there is no %s", document, m[1])
			}
		}
	}, ".md")
}

// Every link to a file or heading in the repository resolves.
func TestLinks(t *testing.T) {
	t.Chdir(treeRoot)
	link := regexp.MustCompile(`\]\(([^()\s]+)\)`)
	anchors := make(map[string][]string) // by path
	eachFile(t, func(from string, text []byte) {
		for _, m := range link.FindAllSubmatch(text, -1) {
			to, anchor, _ := strings.Cut(string(m[1]), "#")
			if strings.Contains(to, ":") {
				continue // external link
			}
			path := from
			if to != "" {
				path = filepath.Join(filepath.Dir(from), to)
			}
			if _, err := os.Stat(path); err != nil {
				t.Errorf("%s: there is no %s", from, to)
				continue
			}
			if anchor != "" && anchors[path] == nil {
				anchors[path] = anchorsOf(t, path)
			}
			if anchor != "" && !slices.Contains(anchors[path], anchor) {
				t.Errorf("%s: %s has no heading #%s", from, path, anchor)
			}
		}
	}, ".md")
}

// anchorsOf returns the anchors of a document's headings. As on GitHub, repeated ones are numbered.
func anchorsOf(t *testing.T, path string) (anchors []string) {
	t.Helper()
	notInAnchor := regexp.MustCompile(`[^\p{L}\p{N}\s_-]`)
	seen := make(map[string]int)
	for _, heading := range markdown.Read(t, path).Headings() {
		words := notInAnchor.ReplaceAllString(strings.ToLower(heading), "")
		anchor := strings.ReplaceAll(words, " ", "-")
		repeats := seen[anchor]
		seen[anchor]++
		if repeats > 0 {
			anchor += "-" + strconv.Itoa(repeats)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// Every `make` target in a document or comment exists, and the Makefile uses the variable after it.
func TestMakeTargets(t *testing.T) {
	t.Chdir(treeRoot)
	data, err := os.ReadFile("Makefile")
	require.NoError(t, err)
	makefile := string(data)
	named := regexp.MustCompile("(?m)(?:`|^(?://\t|    ))make ([a-z-]+)(?: ([A-Z_]+)=)?")
	eachFile(t, func(path string, text []byte) {
		if !bytes.Contains(text, []byte("make ")) { // far cheaper than the regular expression
			return
		}
		for _, m := range named.FindAllStringSubmatch(string(text), -1) {
			target, variable := m[1], m[2]
			if !strings.Contains(makefile, "\n"+target+":") {
				t.Errorf("%s: %q: the Makefile has no target %s", path, m[0], target)
			}
			if variable != "" && !strings.Contains(makefile, "$("+variable+")") {
				t.Errorf("%s: %q: the Makefile does not use %s", path, m[0], variable)
			}
		}
	}, ".md", ".go")
}

// Every `"quoted text" in docs/...` in a comment occurs in that document. A safety argument hands
// an assumption to the user with such a quote, so the sentence must not vanish.
func TestCommentsQuoteDocuments(t *testing.T) {
	t.Chdir(treeRoot)
	markup := strings.NewReplacer("//", "", "#", "", "*", "", "`", "", `\`, "") // of comments, Markdown and strings
	plain := func(text []byte) string { return strings.Join(strings.Fields(markup.Replace(string(text))), " ") }
	quoted := regexp.MustCompile(`"((?:[^"]+" and ")*[^"]+)" in ((?:docs|test)/[\w/-]+\.md)`)
	eachFile(t, func(path string, source []byte) {
		if !bytes.Contains(source, []byte(".md")) { // far cheaper than the regular expression
			return
		}
		for _, m := range quoted.FindAllStringSubmatch(plain(source), -1) {
			text, err := os.ReadFile(m[2])
			for quote := range strings.SplitSeq(m[1], `" and "`) {
				if err != nil || !strings.Contains(plain(text), quote) {
					t.Errorf("%s: %s does not say %q", path, m[2], quote)
				}
			}
		}
	}, ".go", ".py", ".js")
}
