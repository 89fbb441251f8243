//go:build linux

// Command write adds a build's files to test/stored/testdata. Run it in the repository's root:
//
//	go run ./test/stored/write COMMIT
//
// It builds that commit, unless -program names its lockd. It never changes an existing directory.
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
	"strings"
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
	program := flag.String("program", "", "the commit's lockd, if it is already built")
	lacks := flag.String("lacks", "", "the kinds of data that the build cannot store, separated by commas")
	onlyBackup := flag.Bool("only-backup", false, "write no directories, because this tree cannot open them")
	inside := flag.Bool("inside", false, "internal: this process has its own host name and user")
	flag.Parse()
	var err error
	switch {
	case flag.NArg() != 1:
		err = errors.New("usage: go run ./test/stored/write [FLAG...] COMMIT")
	case *inside:
		kinds := slices.DeleteFunc(slices.Clone(sample.All), func(k sample.Kind) bool {
			return slices.Contains(strings.Split(*lacks, ","), string(k))
		})
		err = writeAll(*program, flag.Arg(0), kinds, *onlyBackup)
	default:
		err = add(flag.Arg(0), *program, "-lacks="+*lacks, fmt.Sprint("-only-backup=", *onlyBackup))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "write:", err)
		os.Exit(1)
	}
}

// add has a copy of this process write the files, and adds them to testdata if it succeeds.
func add(commit, program string, flags ...string) error {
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
	lockd := filepath.Join(work, "lockd") // a session's label has the program's name
	if err := install(commit, program, lockd); err != nil {
		return err
	}
	files := filepath.Join(work, "files")
	cmd := exec.Command("/proc/self/exe", slices.Concat(flags, []string{"-inside", "-program=" + lockd, files})...)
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

// install puts a commit's lockd at a path.
func install(commit, program, path string) error {
	if program != "" {
		program, err := filepath.Abs(program)
		if err != nil {
			return err
		}
		return os.Symlink(program, path)
	}
	source, err := revision.Source(context.Background(), commit)
	if err != nil {
		return err
	}
	if out, err := exec.Command("go", "build", "-C", source, "-o", path, "./cmd/lockd").CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", commit, err, out)
	}
	return nil
}

// writeAll creates the directory files, and uses the working directory for the rest.
func writeAll(program, files string, kinds []sample.Kind, onlyBackup bool) error {
	if err := errors.Join(syscall.Sethostname([]byte(neutralHost)), os.Mkdir(files, 0o700)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	w := writer{program: program, files: files}
	if err := w.backup(ctx, kinds); err != nil || onlyBackup {
		return err
	}
	// Each kind is in one directory's snapshot, and in the other's log.
	return errors.Join(
		w.dataDirectory(ctx, "wal", sample.ByProtocol, sample.ByCommand),
		w.dataDirectory(ctx, "boltdb", sample.ByCommand, sample.ByProtocol),
		w.localDirectory(ctx))
}
