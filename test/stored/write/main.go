//go:build linux

// Command write adds a build's files to test/stored/testdata. Run it in the repository's root:
//
//	go run ./test/stored/write COMMIT
//
// It builds that commit, and never changes an existing directory. The local:// directory gets
// api.LevelReleased, so set that first.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit/revision"
	"github.com/lockd-io/lockd/test/kit/sample"
)

const (
	// timeout is far above the few seconds that all files take.
	timeout = 5 * time.Minute

	// The files record their writer's host and user, so the writer gets these.
	neutralHost = "sample-host"
	nobody      = 65534
)

func main() {
	inside := flag.Bool("inside", false, "internal: this process has its own host name and user")
	flag.Parse()
	var err error
	switch {
	case flag.NArg() != 1:
		err = errors.New("usage: go run ./test/stored/write COMMIT")
	case *inside:
		err = writeAll(flag.Arg(0))
	default:
		err = add(flag.Arg(0))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "write:", err)
		os.Exit(1)
	}
}

// add has a copy of this process write the files, and adds them to testdata if it succeeds.
func add(commit string) error {
	target := filepath.Join("test", "stored", "testdata", commit)
	if _, err := os.Stat(filepath.Dir(target)); err != nil {
		return fmt.Errorf("%w: run this in the repository's root", err)
	}
	if _, err := os.Stat(target); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s exists, and stands for users' data: it is never written again", target)
	}
	work, err := os.MkdirTemp("", "lockd-stored")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := install(commit, work); err != nil {
		return err
	}
	files := filepath.Join(work, "files")
	cmd := exec.Command("/proc/self/exe", "-inside", files)
	cmd.Dir = work
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWUTS,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: nobody, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: nobody, HostID: os.Getgid(), Size: 1}},
		AmbientCaps: []uintptr{unix.CAP_SYS_ADMIN}, // to set the host name
	}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("write the files in a user namespace: %w", err)
	}
	return os.CopyFS(target, os.DirFS(files))
}

// install builds a commit's lockd and its Go client's driver in dir.
func install(commit, dir string) error {
	source, err := revision.Source(context.Background(), commit)
	if err != nil {
		return err
	}
	build := exec.Command("go", "build", "-C", source, "-o", dir, "./cmd/lockd", "./test/kit/godriver")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", commit, err, out)
	}
	return nil
}

// writeAll creates the directory files, beside the programs. It uses the working directory for the
// rest.
func writeAll(files string) error {
	if err := errors.Join(syscall.Sethostname([]byte(neutralHost)), os.Mkdir(files, 0o700)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	programs := filepath.Dir(files)
	w := writer{program: filepath.Join(programs, "lockd"), driver: filepath.Join(programs, "godriver"), files: files}
	byClient := slices.Concat(sample.ByCommand, []sample.Kind{sample.Tickets})
	// Each kind is in one directory's snapshot, and in the other's log.
	return errors.Join(
		w.backup(ctx, sample.All),
		w.dataDirectory(ctx, "wal", sample.ByProtocol, byClient),
		w.dataDirectory(ctx, "boltdb", byClient, sample.ByProtocol),
		w.localDirectory(ctx, slices.Concat(sample.Local, []sample.Kind{sample.Tickets})))
}
