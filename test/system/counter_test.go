//go:build root

package system

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// Shells increment a counter under `lockd run`, while their connections are reset at random and the
// leader is killed twice. No increment is lost, and no run fails.
func TestCounter(t *testing.T) {
	t.Parallel()
	const shells = 8
	runsEach := kit.Size(40, 5)
	c, dir := startCluster(t), t.TempDir()
	var resets atomic.Int64
	var proxies []string
	for _, n := range c.nodes {
		proxy := servers.Proxy(t, func(conn *tcpproxy.Conn) { forwardUntilReset(conn, n.Address, &resets) })
		proxies = append(proxies, proxy.Address())
	}
	counter := filepath.Join(dir, "n")
	writeFile(t, counter, "0\n")
	writeFile(t, counter+".log", "")
	runs := func() int { return strings.Count(readFile(t, counter+".log"), "\n") }

	// The sleep makes a few runs span the faults.
	run := `"$0" run --backend "$1" counter -- sh -c '` + increment + kit.Size("", "; sleep 0.1") + "' || exit\n"
	url := "lockd://" + strings.Join(proxies, ",") + "?spread=1"
	var all []*process
	for range shells {
		cmd := exec.Command("sh", "-c", strings.Repeat(run, runsEach), binary, url)
		cmd.Env = append(os.Environ(), "D="+dir)
		all = append(all, start(t, cmd))
	}
	total := shells * runsEach
	for _, at := range []int{total / 4, total / 2} {
		kit.WaitFor(t, "progress", func() bool { return runs() >= at })
		leader := c.leader()
		leader.Kill()
		t.Logf("killed the leader %s after %d runs", leader.ID, runs())
		c.leader()
		leader.boot()
	}
	for _, p := range all {
		p.assertExit(t, 0)
	}
	checkIncrements(t, counter, total)
	assert.Positive(t, resets.Load(), "connections that were reset")
}

// increment is a command that increments the number in $D/n. It also appends the number that it
// read to $D/n.log, which needs no lock.
const increment = "n=$(cat $D/n); echo $((n+1)) > $D/n; echo $n >> $D/n.log"

// checkIncrements checks a counter. It tells a lost update from a run that never happened.
func checkIncrements(t *testing.T, file string, want int) {
	t.Helper()
	read := strings.Fields(readFile(t, file+".log"))
	for i, n := range read {
		require.Equal(t, fmt.Sprint(i), n, "LOST UPDATE: the increments read %v", read)
	}
	assert.EqualValues(t, len(read), number(t, readFile(t, file)), "the counter")
	assert.Len(t, read, want, "the increments that ran; none of those was lost")
}

// forwardUntilReset resets a connection a random time after a random number of chunks. With time
// alone, no connection would last for a handshake and a request on a busy host.
func forwardUntilReset(conn *tcpproxy.Conn, address string, count *atomic.Int64) {
	const chunksMax, delayMax = 32, 300 * time.Millisecond // those take about a dozen chunks
	reset := time.AfterFunc(time.Hour, func() {
		count.Add(1)
		conn.Reset()
	})
	defer reset.Stop()
	var chunks atomic.Int64
	last := rand.Int64N(chunksMax)
	if last == 0 { // before the first byte
		count.Add(1)
		conn.Reset()
		return
	}
	conn.Forward(address, func(tcpproxy.Chunk) bool {
		if chunks.Add(1) == last {
			reset.Reset(rand.N(delayMax))
		}
		return true
	})
}
