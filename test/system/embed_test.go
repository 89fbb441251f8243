//go:build root

package system

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// Three processes of examples/embed form a cluster, and each increments a counter file 25 times
// under a lock.
func TestEmbeddedNodes(t *testing.T) {
	program := kit.Build(t, "github.com/lockd-io/lockd/examples/embed")
	t.Parallel()
	dir := t.TempDir()
	addresses := porttest.Addresses(t, 3)
	file := filepath.Join(dir, "counter")
	writeFile(t, file, "0")
	for i, listen := range addresses {
		id := fmt.Sprintf("n%d", i+1)
		start(t, exec.Command(program, id, filepath.Join(dir, id), listen, strings.Join(addresses, ","), file))
	}
	kit.WaitFor(t, "all have incremented it", func() bool { return strings.TrimSpace(readFile(t, file)) == "75" })
}
