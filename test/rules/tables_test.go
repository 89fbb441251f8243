package rules

import (
	"regexp"
	"strings"
	"testing"
)

// cellWordsMax allows a phrase or a short sentence. Anything longer is easier to read as prose.
const cellWordsMax = 25

// No table cell holds a paragraph. For a generated table, shorten the text in its source.
func TestTableCellsAreShort(t *testing.T) {
	t.Chdir(treeRoot)
	linkTarget := regexp.MustCompile(`\]\([^()\s]+\)`)
	eachFile(t, func(document string, text []byte) {
		inCode := false
		for i, line := range strings.Split(string(text), "\n") {
			line = strings.TrimSpace(line)
			if strings.HasPrefix(line, "```") {
				inCode = !inCode
			}
			if inCode || !strings.HasPrefix(line, "|") {
				continue
			}
			visible := linkTarget.ReplaceAllString(line, "]")
			visible = strings.ReplaceAll(visible, `\|`, "/") // an escaped bar does not end a cell
			for cell := range strings.SplitSeq(visible, "|") {
				if words := strings.Fields(cell); len(words) > cellWordsMax {
					t.Errorf("%s:%d: the cell %q... has %d words; want at most %d, and the rest below the table",
						document, i+1, strings.Join(words[:5], " "), len(words), cellWordsMax)
				}
			}
		}
	}, ".md")
}
