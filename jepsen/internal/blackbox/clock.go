package blackbox

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockd-io/lockd/test/kit/volume"
)

// clockJump exceeds any TTL that is practical for a trial.
const clockJump = time.Minute

// errClock means that a clock jump is impossible or had no effect, so the trial proves nothing.
var errClock = errors.New("cannot fake the clock")

// A clock is the wall clock of one server's processes. It is a file with an offset in seconds,
// which libfaketime reads whenever a process asks for the time. Monotonic clocks stay correct.
type clock struct {
	file    string
	preload string
	shared  string // the name of libfaketime's semaphore and shared memory
}

// newClock creates a clock in dir, which must be on a file system that records access times. Unless
// the clock is nil, the caller must call remove, even after an error.
func newClock(dir string) (*clock, error) {
	c := &clock{file: filepath.Join(dir, "clock"), preload: library("faketime/libfaketime.so.1")}
	if c.preload == "" {
		return nil, fmt.Errorf("%w: libfaketime is missing (apt-get install faketime)", errClock)
	}
	// libfaketime allocates before Redis has initialized jemalloc. This library provides glibc's
	// malloc instead.
	c.preload += " " + library("libc_malloc_debug.so.0")
	c.shared = filepath.Base(os.TempDir()) + ".lockd-clock-" + rand.Text() // so that package sweep finds them
	return c, errors.Join(c.set(0), c.share(),
		os.WriteFile(filepath.Join(dir, "sitecustomize.py"), []byte(pythonSleep), 0o644))
}

// share creates libfaketime's semaphore and shared memory, which a fixed offset does not use. Left
// to itself, it creates them for one user only, so a server that drops root exits. It also never
// removes a killed process's files.
func (c *clock) share() (err error) {
	// glibc's sem_t starts with its value. It is high so that no process ever waits.
	semaphore := append(binary.NativeEndian.AppendUint32(nil, 1<<20), make([]byte, 28)...)
	for i, content := range [][]byte{semaphore, make([]byte, os.Getpagesize())} {
		path := c.sharedFiles()[i]
		err = errors.Join(err, os.WriteFile(path, content, 0o600), os.Chmod(path, 0o666))
	}
	return err
}

func (c *clock) sharedFiles() [2]string {
	return [2]string{"/dev/shm/sem." + c.shared, "/dev/shm/" + c.shared}
}

func (c *clock) remove() error {
	return errors.Join(os.RemoveAll(c.sharedFiles()[0]), os.RemoveAll(c.sharedFiles()[1]))
}

// pythonSleep runs when Python starts. From 3.11 on, time.sleep waits for a deadline on the
// monotonic clock, which libfaketime 0.9.10 turns into a negative time, so every call fails.
const pythonSleep = "import select, time\ntime.sleep = lambda seconds: select.select([], [], [], seconds) and None\n"

func library(name string) string {
	for _, pattern := range []string{"/usr/lib/*/", "/lib/*/", "/usr/lib/", "/usr/lib64/"} {
		if found, _ := filepath.Glob(pattern + name); len(found) > 0 {
			return found[0]
		}
	}
	return ""
}

// environment returns the variables that make a process follow the clock, if there is one.
func (c *clock) environment() []string {
	if c == nil {
		return nil
	}
	return []string{"LD_PRELOAD=" + c.preload, "FAKETIME_TIMESTAMP_FILE=" + c.file, "FAKETIME_NO_CACHE=1",
		"FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME_FORCE_MONOTONIC_FIX=0", "NO_FAKE_STAT=1",
		"FAKETIME_SHARED=/" + c.shared + " /" + c.shared,
		"PYTHONPATH=" + strings.TrimSuffix(filepath.Dir(c.file)+":"+os.Getenv("PYTHONPATH"), ":")}
}

// set puts the clock ahead of real time.
func (c *clock) set(ahead time.Duration) error {
	next := c.file + ".next"
	return errors.Join(
		os.WriteFile(next, fmt.Appendf(nil, "+%d\n", int(ahead.Seconds())), 0o644),
		os.Chtimes(next, time.Unix(1, 0), time.Time{}), // for wasRead
		os.Rename(next, c.file),
	)
}

// wasRead reports whether any process has read the clock since it was set.
func (c *clock) wasRead() bool { return volume.AccessTime(c.file).After(time.Unix(1, 0)) }
