package image

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// pid returns the host PID of the container's init process.
func (c *container) pid(t *testing.T) string {
	t.Helper()
	out, err := crun("state", c.id).Output()
	var state struct{ Pid int }
	if err == nil {
		err = json.Unmarshal(out, &state)
	}
	if err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, out)
	}
	return strconv.Itoa(state.Pid)
}

// lock acquires locks over the Redis protocol, which needs no process per lock and keeps them after
// a disconnect.
func (c *container) lock(t *testing.T, locks int) {
	t.Helper()
	const clients = 50
	pid := c.pid(t)
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			conn, err := dialInside(pid, "127.0.0.1:7600")
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			answers := bufio.NewReader(conn)
			for n := client; n < locks; n += clients {
				fmt.Fprintf(conn, "SET lock/%d owner NX PX 3600000\r\n", n)
				if answer, err := answers.ReadString('\n'); err != nil || answer != "+OK\r\n" {
					t.Errorf("lock/%d: %q, %v", n, answer, err)
					return
				}
			}
		})
	}
	all.Wait()
}

// dialInside connects to an address in a process's network namespace.
func dialInside(pid, address string) (net.Conn, error) {
	runtime.LockOSThread() // never unlocked: the thread changes namespace, so it must exit with the goroutine
	network, err := os.Open("/proc/" + pid + "/ns/net")
	if err != nil {
		return nil, err
	}
	defer network.Close()
	if err := unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	return net.Dial("tcp", address)
}

// holderToken returns the token of the only holder of a lock.
func holderToken(t *testing.T, c *container, name string) int {
	t.Helper()
	var lock struct{ Holders []struct{ Token string } }
	text := c.must(t, "lockd", "show", "--json", name)
	if err := json.Unmarshal([]byte(text), &lock); err != nil || len(lock.Holders) != 1 {
		t.Fatalf("got %v\n%s\nwant one holder", err, text)
	}
	token, err := strconv.Atoi(lock.Holders[0].Token)
	if err != nil {
		t.Fatal(err)
	}
	return token
}
