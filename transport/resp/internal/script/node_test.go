//go:build linux

package script_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// nodeName is argv[0] of a test process that starts workers, as a node does.
const nodeName = "node"

// runNode runs a script and reports that it has.
func runNode(text string) {
	c := newClient(script.NewRunner(script.Options{Start: script.Self}))
	c.eval(context.Background(), "return 1", nil)
	fmt.Println("ready")
	c.eval(context.Background(), text, nil)
}

// Workers exit with their node, even if the node is killed while they run an infinite loop.
func TestWorkersEndWithNode(t *testing.T) {
	node := exec.Command("/proc/self/exe")
	node.Args = []string{nodeName, "while true do end"}
	out, err := node.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, node.Start())
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || line != "ready\n" {
		t.Fatalf("got %v, %v; want %v", line, err, "ready\n")
	}
	workers := childrenOf(t, node.Process.Pid)
	if len(workers) == 0 {
		t.Error("there is no worker")
	}
	_ = node.Process.Kill()
	_ = node.Wait()
	for _, pid := range workers {
		for end := time.Now().Add(time.Minute); nameOf(pid) != ""; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("worker %s still runs", pid)
			}
		}
	}
}

// childrenOf lists a process's workers.
func childrenOf(t *testing.T, parent int) (workers []string) {
	t.Helper()
	all, err := filepath.Glob("/proc/[0-9]*/stat")
	require.NoError(t, err)
	for _, file := range all {
		text, _ := os.ReadFile(file)
		_, rest, _ := strings.Cut(string(text), ") ") // its state and parent follow
		pid := filepath.Base(filepath.Dir(file))
		if fields := strings.Fields(rest); len(fields) > 1 && fields[1] == fmt.Sprint(parent) &&
			nameOf(pid) == "lockd-script" {
			workers = append(workers, pid)
		}
	}
	return workers
}

// nameOf returns a process's argv[0], or "" if it has exited.
func nameOf(pid string) string {
	text, _ := os.ReadFile("/proc/" + pid + "/cmdline")
	name, _, _ := strings.Cut(string(text), "\x00")
	return name
}
