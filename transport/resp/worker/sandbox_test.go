//go:build linux

package worker

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const sandboxName = "sandbox"

func TestMain(m *testing.M) {
	if len(os.Args) == 1 && os.Args[0] == sandboxName {
		tryEverything()
		return
	}
	os.Exit(m.Run())
}

// tryEverything prints what a worker can do.
func tryEverything() {
	file, _ := os.Open("/dev/zero") // as if the node had left it open
	number, parent := int(file.Fd()), os.Getppid()
	fmt.Println("warning", enterSandbox())
	say := func(what string, err error) {
		if err == nil {
			fmt.Println("it can", what)
		}
	}
	_, err := syscall.Read(number, make([]byte, 1))
	say("read an inherited file", err)
	_, err = os.Open("/etc/hostname")
	say("open a file", err)
	say("write a file", os.WriteFile("/tmp/x", nil, 0o600))
	_, err = net.Dial("tcp", "127.0.0.1:1")
	say("connect", ignoring(err, syscall.ECONNREFUSED))
	_, err = net.Listen("tcp", "127.0.0.1:0")
	say("listen", err)
	say("start a program", exec.Command("/bin/true").Run())
	say("signal another process", syscall.Kill(parent, 0))
	say("signal a thread of another process", unix.Tgkill(parent, parent, 0))
	done := make(chan int)
	for range 20 { // what a worker needs: memory, and threads that block
		go func() { done <- len(make([]byte, 4<<20)) }()
	}
	sum := 0
	for range 20 {
		sum += <-done
	}
	fmt.Println("memory", sum)
}

// ignoring returns nil for an error that shows that the kernel allowed the call.
func ignoring(err error, tried error) error {
	if strings.HasSuffix(fmt.Sprint(err), tried.Error()) {
		return nil
	}
	return err
}

// A worker cannot open files or connections, or start programs.
func TestSandbox(t *testing.T) {
	command := exec.Command("/proc/self/exe")
	command.Args = []string{sandboxName}
	out, err := command.Output() // with -cover, stderr has write errors
	if want := fmt.Sprintf("warning \nmemory %d\n", 20*4<<20); err != nil || string(out) != want {
		t.Errorf("%v: %s\nnot %s", err, out, want)
	}
}
