package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/lockd-io/lockd/jepsen/faults/overlay"
)

// etcdModule is the module that builds the etcd server.
const etcdModule = "jepsen/systemtest/etcdclients/etcd"

// build builds lockd and etcd with a wall clock that can be stepped. libfaketime has no effect on
// Go programs, so time.Now is patched to add the offset from libfaketime's file. Binaries that
// already exist in dir are reused.
func build(root, dir string) (lockd, etcd string, err error) {
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", "", err
	}
	const now = "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n"
	const imports, open = "import (\n", "func open(name string) (uintptr, error) {\n"
	description, err := overlay.Write(filepath.Join(strings.TrimSpace(string(goroot)), "src"), dir,
		overlay.Change{File: "time/time.go", Old: now, New: now + "\tsec += secondsAhead.Load()\n"},
		overlay.Change{File: "time/sys_unix.go", Old: imports, New: imports + "\t\"sync/atomic\"\n"},
		overlay.Change{File: "time/sys_unix.go", Old: open, New: followClockFile + open})
	if err != nil {
		return "", "", err
	}
	for program, module := range map[string]string{"./cmd/lockd": root, "./etcd": filepath.Join(root, etcdModule)} {
		if _, err := os.Stat(filepath.Join(dir, filepath.Base(program))); err == nil {
			continue
		}
		build := exec.Command("go", "build", "-overlay", description, "-o", dir, program)
		build.Dir = module
		if out, err := build.CombinedOutput(); err != nil {
			return "", "", fmt.Errorf("%w\n%s", err, out)
		}
	}
	return filepath.Join(dir, "lockd"), filepath.Join(dir, "etcd"), nil
}

// followClockFile is injected into package time.
const followClockFile = `
var secondsAhead atomic.Int64

func init() {
	if name, set := syscall.Getenv("FAKETIME_TIMESTAMP_FILE"); set {
		go func() {
			for ; ; Sleep(5 * Millisecond) {
				file, err := open(name)
				if err != nil {
					continue
				}
				text, n := make([]byte, 32), int64(0)
				size, _ := read(file, text)
				closefd(file)
				for _, digit := range text[:max(size, 0)] {
					if digit >= '0' && digit <= '9' {
						n = n*10 + int64(digit-'0')
					}
				}
				if size > 0 {
					secondsAhead.Store(n)
				}
			}
		}()
	}
}

`
