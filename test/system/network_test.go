//go:build root

package system

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/netns"
)

// A network has hosts that are numbered from 1.
type network struct {
	*netns.Network
	t   *testing.T
	etc string // a directory whose files replace those in /etc, on all hosts
}

func newNetwork(t *testing.T, hosts int) *network {
	t.Helper()
	n, err := netns.NewNetwork(hosts)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Close()) })
	return &network{Network: n, t: t, etc: t.TempDir()}
}

func (w *network) host(i int) *netns.Host { return w.Hosts[i-1] }
func (w *network) address(i int) string   { return w.host(i).Address.String() }

// in returns the prefix of a command that runs on host i, with its own view of /etc.
func (w *network) in(i int) []string {
	const script = `for f in $(ls "$0"); do mount --bind "$0/$f" "/etc/$f"; done; exec "$@"`
	return w.host(i).Command("unshare", "--mount", "sh", "-ec", script, w.etc)
}

// rules loads nftables rules on a host.
func (w *network) rules(i int, text string) {
	w.t.Helper()
	args := append(w.in(i), "nft", "-f", "-")
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		w.t.Fatalf("nft: %v\n%s", err, out)
	}
}

// etcFiles writes a file in /etc for all hosts.
func (w *network) etcFiles(name, text string) {
	w.t.Helper()
	writeFile(w.t, filepath.Join(w.etc, name), text)
}
