package backend

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/golden"
)

// This package cannot import the backends, so the test finds their parameters in their source.
func TestStableURLs(t *testing.T) {
	parameter := regexp.MustCompile(`(?:key == |query\.Del\(|take(?:Switch)?\((?:query, )?)"([\w-]+)"`)
	golden.Names(t, "urls", func(w io.Writer) {
		for scheme, name := range packages {
			fmt.Fprintf(w, "%s:// is in %s%s\n", scheme, packageRoot, name)
			files, err := filepath.Glob("../" + name + "/op*[ns].go") // open.go and options.go
			require.NoError(t, err)
			require.NotEmpty(t, files, "want the source of the backend "+name)
			if name == "redis" {
				files = append(files, "../plumbing/redisurl/redisurl.go")
			}
			for _, file := range files {
				source, err := os.ReadFile(file)
				require.NoError(t, err)
				for _, match := range parameter.FindAllSubmatch(source, -1) {
					fmt.Fprintf(w, "%s://?%s=\n", scheme, match[1])
				}
			}
		}
	})
}
