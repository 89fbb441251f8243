package markdown_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

const table = `| flag | default |
|---|---|
| *a* | |
| b \| c | 2 |
`

const page = `# Title
## Install
Run **this**:

~~~sh
# no heading
~~~
### Details
- In a list:

      one

        two

` + table + `
| flag | meaning |
|---|---|
| d | e |

## Use
    three

| empty |
|---|
`

func writePage(t *testing.T) (path string) {
	path = filepath.Join(t.TempDir(), "page.md")
	require.NoError(t, os.WriteFile(path, []byte(page), 0o600))
	return path
}

func TestRead(t *testing.T) {
	d := markdown.Read(t, writePage(t))
	assert.Equal(t, []string{"Title", "Install", "Details", "Use"}, d.Headings())
	assert.Equal(t, page, "# Title\n"+d.Section("Install").Text()+d.Section("Use").Text())
	assert.Equal(t, []markdown.Block{
		{Intro: "Run **this**:", Language: "sh", Code: "# no heading\n"},
		{Intro: "In a list:", Code: "one\n\n  two\n"},
	}, d.Section("Install").Blocks())
	assert.Equal(t, [][]string{{"*a*", ""}, {`b \| c`, "2"}, {"d", "e"}}, d.Rows("flag"))
}

func TestRewriteChangesOnlyTheTable(t *testing.T) {
	const generated = "| flag |\n|---|\n| z |\n"
	path := writePage(t)
	old := markdown.Read(t, path).Section("Details").Table("flag", "default")
	old.Check(table, false)
	old.Check(generated, true)
	assert.Equal(t, strings.Replace(page, table, generated, 1), markdown.Read(t, path).Text())
}

// A failingTest records its first failure, and panics.
type failingTest struct {
	testing.TB
	failure string
}

func (f *failingTest) Errorf(format string, args ...any) {
	f.failure = fmt.Sprintf(format, args...)
	panic(f.failure)
}

func TestFailures(t *testing.T) {
	failing := &failingTest{TB: t}
	d := markdown.Read(failing, writePage(t))
	for want, ask := range map[string]func(){
		`no heading "Remove"`:   func() { d.Section("Remove") },
		"Use has no code block": func() { d.Section("Use").Samples("sh") },
		"several code blocks":   func() { d.Sample("") },
		"Use has no table":      func() { d.Section("Use").Rows("flag") },
		"no rows":               func() { d.Rows("empty") },
		"several tables":        func() { d.Table("flag") },
		"out of date":           func() { d.Table("flag", "meaning").Check(table, false) },
	} {
		assert.Panics(t, ask, want)
		assert.Contains(t, failing.failure, want)
	}
}
