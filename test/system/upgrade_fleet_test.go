//go:build root

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/revision"
)

// A deployment runs testdata/replica, with default directories.
type deployment struct {
	t         *testing.T
	dir, ttl  string
	addresses []string // the oldest first, like replicas
	replicas  []*process
}

// An application that was built with the previous release is replaced, under load, by the same
// source built with this tree. The replicas themselves check that they lose no lock.
func TestUpgradeOfAnEmbeddedFleet(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	source, err := revision.PreviousRelease()
	require.NoError(t, err)
	previous, next := buildReplica(t, source), buildReplica(t, ".")
	for _, ttl := range []string{"10s", "45s"} {
		t.Run(ttl, func(t *testing.T) {
			t.Parallel()
			d := &deployment{t: t, dir: t.TempDir(), ttl: ttl}
			d.add(previous, 3)
			for range 4 { // the last one opens its session among new replicas only
				d.add(next, 1)
				d.removeOldest()
			}
			for range d.replicas {
				d.removeOldest()
			}

			assert.Len(t, slices.Compact(d.records("clusters")), 1, "the cluster was replaced")
			for _, file := range []string{"counter", "leader", "job0", "job1"} {
				lines := d.records(file) // tokens or slots, all of one length
				assert.IsIncreasing(t, lines, file)
				t.Logf("%s: %d", file, len(lines))
			}
		})
	}
}

func buildReplica(t *testing.T, tree string) (program string) {
	main, err := filepath.Abs("testdata/replica/main.go")
	require.NoError(t, err)
	program = filepath.Join(t.TempDir(), "replica")
	kit.Run(t, "go", "build", "-C", tree, "-o", program, main)
	return program
}

// add starts replicas, and waits until they are ready and all kinds of work have continued.
func (d *deployment) add(program string, n int) {
	for range n {
		d.addresses = append(d.addresses, porttest.Address(d.t))
	}
	d.publish()
	for _, address := range d.addresses[len(d.replicas):] {
		cmd := exec.Command(program, address, d.ttl)
		cmd.Dir, cmd.Env = d.dir, []string{"TMPDIR=" + d.dir}
		d.replicas = append(d.replicas, start(d.t, cmd))
	}
	for _, p := range d.replicas {
		p.awaitOutput(d.t, "ready")
	}
	for _, file := range []string{"counter", "job0", "job1"} {
		before := len(d.records(file))
		poll(d.t, "progress of "+file, func() bool { return len(d.records(file)) > before })
	}
}

func (d *deployment) removeOldest() {
	d.replicas[0].Signal(syscall.SIGTERM)
	d.replicas[0].requireExit(d.t, 0)
	d.addresses, d.replicas = d.addresses[1:], d.replicas[1:]
	d.publish()
}

func (d *deployment) publish() {
	path := filepath.Join(d.dir, "replicas")
	require.NoError(d.t, os.WriteFile(path+".new", []byte(strings.Join(d.addresses, "\n")), 0o600))
	require.NoError(d.t, os.Rename(path+".new", path))
}

func (d *deployment) records(file string) []string {
	text, _ := os.ReadFile(filepath.Join(d.dir, file)) // it is missing until the first record
	return strings.Fields(string(text))
}
