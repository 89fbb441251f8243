package redisclients

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false,
	"write what the clients print with redis-server to testdata, and the table in docs/reference/tested-clients.md")

// operations are the table's columns. A program's step belongs to the last one that it matches.
var operations = []struct {
	name  string
	steps *regexp.Regexp
}{
	{"acquire", regexp.MustCompile(``)},
	{"release", regexp.MustCompile(`release|unlock|delete`)},
	{"refuse others", regexp.MustCompile(`by another`)},
	{"extend", regexp.MustCompile(`extend|refresh|reacquire|heartbeat`)},
	{"wait", regexp.MustCompile(`wait|block|for 300 ms|^lock by another$`)},
	{"several keys", regexp.MustCompile(`both|the (first|second)`)},
	{"permits", regexp.MustCompile(`of 3|too many|in its place`)},
	{"readers", regexp.MustCompile(`read|upgrade`)},
	{"expire", regexp.MustCompile(`loss|lost it|^\w+ for (500 ms|a short time|a second)`)},
}

const (
	manual     = "../../../docs/reference/tested-clients.md"
	tableBegin = "| client |"
)

// TestTable compares the table in the documentation with the recordings. With -update it rewrites
// it.
func TestTable(t *testing.T) {
	if was := manualWith(t, tableBegin, table(t)); !was && !*update {
		t.Fatalf("the table in %s does not match the recordings: run this test with -update", manual)
	}
}

// manualWith reports whether the documentation's table with this beginning is up to date. With
// -update it rewrites it.
func manualWith(t *testing.T, begin, table string) bool {
	text, err := os.ReadFile(manual)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(text), begin)
	if !found {
		t.Fatalf("%s has no table that begins with %q", manual, begin)
	}
	after := ""
	if i := strings.Index(rest, "\n\n"); i >= 0 {
		after = rest[i+1:]
	}
	want := before + table + after
	if want == string(text) || !*update {
		return want == string(text)
	}
	require.NoError(t, os.WriteFile(manual, []byte(want), 0o644))
	return false
}

func table(t *testing.T) string {
	files, err := filepath.Glob(recordingOf("*"))
	require.NoError(t, err)
	var rows []string
	for _, file := range files {
		r, err := recorded(strings.TrimSuffix(filepath.Base(file), ".txt"))
		require.NoError(t, err)
		figures := regexp.MustCompile(`\d+`).FindAllString(r.kills, -1)
		rows = append(rows, "| "+strings.Join(slices.Concat([]string{r.title}, cells(r.answers), figures), " | ")+" |\n")
	}
	slices.SortFunc(rows, func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) })
	head := tableBegin
	for _, o := range operations {
		head += " " + o.name + " |"
	}
	head += " locks | connections cut | failed | left |\n"
	return head + strings.Repeat("|---", strings.Count(head, "|")-1) + "|\n" + strings.Join(rows, "")
}

// cells marks the operations that a client's program exercises.
func cells(answers []string) []string {
	row := make([]string, len(operations))
	for _, answer := range answers {
		step, _, _ := strings.Cut(answer, ": ")
		last := 0
		for i, o := range operations {
			if o.steps.MatchString(step) {
				last = i
			}
		}
		row[last] = "yes"
	}
	return row
}
