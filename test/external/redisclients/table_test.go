package redisclients

import (
	"flag"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

var update = flag.Bool("update", false,
	"write what the clients print with redis-server to testdata, and the tables in testdata/clients.md")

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

const manual = "testdata/clients.md"

// TestTable compares the table in testdata/clients.md with the recordings. With -update it
// rewrites it.
func TestTable(t *testing.T) {
	markdown.Read(t, manual).Table("client", "acquire").Check(table(t), *update)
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
	head := "| client |"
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
