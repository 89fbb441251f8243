package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

// The paths are relative to jepsen/adapters, where this program runs.
const (
	rootModule = "../.."
	etcdModule = "../../test/external/upstream"
)

// build builds the adapters into bin/adapters, and the Go servers into bin.
//
// libfaketime has no effect on Go programs. With fakeClocks, time.Now is patched to follow its
// file instead. That recompiles every package, so it is left out where no clock jumps.
func build(ctx context.Context, bin string, fakeClocks bool) error {
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return err
	}
	var patch []string
	if fakeClocks {
		description, err := patchTime(bin)
		if err != nil {
			return err
		}
		patch = []string{"-overlay", description}
	}
	for _, b := range []struct {
		module, to string
		args       []string
	}{
		{".", "examples/", []string{"./examples/redis"}},
		{".", "adapters/", []string{"./consul", "./etcd", "./kubernetes", "./nats", "./redis"}},
		{".", "adapters/", append(patch, "./lockd")}, // its host-local variant has no other process
		{".", "", append(patch, "github.com/nats-io/nats-server/v2")},
		{rootModule, "", append(patch, "./cmd/lockd", "./examples/fleet")},
		{etcdModule, "", append(patch, "./etcd", "./etcdctl", "go.etcd.io/etcd/etcdutl/v3")},
	} {
		fmt.Fprintln(os.Stderr, "building", strings.Join(b.args, " "))
		to := filepath.Join(bin, b.to) + string(filepath.Separator)
		cmd := exec.CommandContext(ctx, "go", append([]string{"build", "-mod=mod", "-o", to}, b.args...)...)
		cmd.Dir, cmd.Stderr = b.module, os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%v: %w", cmd, err)
		}
	}
	javac := exec.CommandContext(ctx, "curator/run.sh", filepath.Join(bin, "adapters", "curator"), "build")
	if out, err := javac.CombinedOutput(); err != nil {
		return fmt.Errorf("%v (.ci/deps others installs what it needs): %w\n%s", javac, err, out)
	}
	return nil
}

// patchTime writes an overlay for package time into dir, and returns the path of its description.
func patchTime(dir string) (string, error) {
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", err
	}
	const now = "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n"
	const imports, open = "import (\n", "func open(name string) (uintptr, error) {\n"
	return overlay.Write(filepath.Join(strings.TrimSpace(string(goroot)), "src"), dir,
		overlay.Change{File: "time/time.go", Old: now, New: now + "\tsec += secondsAhead.Load()\n"},
		overlay.Change{File: "time/sys_unix.go", Old: imports, New: imports + "\t\"sync/atomic\"\n"},
		overlay.Change{File: "time/sys_unix.go", Old: open, New: followClockFile + open})
}

// followClockFile is injected into package time.
const followClockFile = `
var secondsAhead atomic.Int64

func init() {
	if name, set := syscall.Getenv("FAKETIME_TIMESTAMP_FILE"); set {
		go func() {
			for ; ; Sleep(20 * Millisecond) {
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
