package sweep

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit/volume"
)

// killTimeout is how long killed processes may take to exit.
const killTimeout = time.Minute

// Start starts the watcher, a command that calls Watch. It then sets this process's TMPDIR, and
// marks all processes that it starts from now on. sweep undoes both, and returns once the watcher
// has cleaned up. Only one Start may be in effect at a time.
func Start(watcher *exec.Cmd) (sweep func() error, err error) {
	var unmarked unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_LOCKS, &unmarked); err != nil {
		return nil, err
	}
	watcher.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it outlives a kill of the process group
	alive, err := watcher.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := watcher.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := watcher.Start(); err != nil {
		return nil, err
	}
	temporary := os.TempDir()
	sweep = func() error {
		if err := unix.Setrlimit(unix.RLIMIT_LOCKS, &unmarked); err != nil {
			return err // the watcher would kill this process
		}
		return errors.Join(os.Setenv("TMPDIR", temporary), alive.Close(), watcher.Wait())
	}
	marked := unmarked
	var dir string
	if _, err = fmt.Fscanf(bufio.NewReader(out), "%d %q", &marked.Cur, &dir); err == nil {
		err = errors.Join(unix.Setrlimit(unix.RLIMIT_LOCKS, &marked), os.Setenv("TMPDIR", dir))
	}
	if err != nil {
		return nil, errors.Join(err, sweep())
	}
	return sweep, nil
}

// Watch is the watcher's main function, with its standard input and output. It removes only what it
// has created itself, and kills only processes with the mark that it has chosen.
func Watch(alive io.Reader, out io.Writer) error {
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	dir, err := newDirectory()
	if err != nil {
		return err
	}
	mark := 1<<61 + rand.Uint64N(1<<61)
	// Some servers refuse to run as root, and need temporary files as another user.
	if err = os.Chmod(dir, os.ModeSticky|0o777); err == nil {
		_, _ = fmt.Fprintf(out, "%d %q\n", mark, dir) // if this fails, the program is dead
		_, _ = io.Copy(io.Discard, alive)
	}
	err = errors.Join(err, killMarked(mark, dir), removeShared(dir))
	if mounted := volume.UnmountBelow(dir); mounted != nil { // the files in it might be someone else's
		return errors.Join(err, fmt.Errorf("%s remains, because it has a mount: %w", dir, mounted))
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// newDirectory creates a temporary directory, and returns its path as the kernel lists mounts:
// absolute, and without symbolic links.
func newDirectory() (string, error) {
	parent, err := filepath.Abs(os.TempDir())
	if err != nil {
		return "", err
	}
	if parent, err = filepath.EvalSymlinks(parent); err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, "lockd-scratch-")
}

// removeShared removes the semaphores and shared memory that are named after dir.
func removeShared(dir string) error {
	files, err := filepath.Glob("/dev/shm/*" + filepath.Base(dir) + ".*")
	for _, file := range files {
		err = errors.Join(err, os.Remove(file))
	}
	return err
}

// killMarked kills the processes with a mark, and waits until they have exited.
func killMarked(mark uint64, dir string) error {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		left := marked(mark)
		for _, pid := range left {
			_ = unix.Kill(pid, unix.SIGKILL) // fails if it has exited
		}
		if err := volume.ThawBelow(dir); err != nil { // a process that waits for a frozen disk cannot exit
			return err
		}
		switch {
		case len(left) == 0:
			return nil
		case time.Since(began) > killTimeout:
			return fmt.Errorf("the processes %v do not exit", left)
		}
	}
}

// marked returns the processes with a mark, without zombies.
func marked(mark uint64) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		limits, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "limits"))
		if !bytes.Contains(limits, fmt.Appendf(nil, " %d ", mark)) {
			continue
		}
		status, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "status"))
		if !bytes.Contains(status, []byte("\nState:\tZ")) || !bytes.Contains(status, []byte("\nThreads:\t1\n")) {
			pids = append(pids, pid)
		}
	}
	return pids
}
