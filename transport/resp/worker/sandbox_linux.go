package worker

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// addressSpaceMax limits the address space that a worker can add after startup. The node kills the
// worker long before that, unless a single instruction allocates that much.
const addressSpaceMax = 512 << 20

// enterSandbox drops everything that a script does not need: files, the network, other processes
// and excess memory. A script that exploits an interpreter bug can then reach little more than the
// pipes to the node. The warning describes any missing protection.
func enterSandbox() (warning string) {
	closeInherited()
	if err := limitResources(); err != nil {
		return "script memory is not limited: " + err.Error()
	}
	if err := filterCalls(); err != nil {
		return "script workers can open files and connections: " + err.Error()
	}
	return ""
}

// closeInherited closes file descriptors inherited from whatever started the node. It keeps the Go
// runtime's anonymous inodes.
func closeInherited() {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return
	}
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		file, err := os.Readlink("/proc/self/fd/" + entry.Name())
		if err == nil && fd > 2 && !strings.HasPrefix(file, "anon_inode:") {
			_ = unix.Close(fd)
		}
	}
}

// cpuTime returns this process's CPU time.
func cpuTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}

func limitResources() error {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return err
	}
	first, _, _ := bytes.Cut(text, []byte(" "))
	pages, err := strconv.ParseUint(string(first), 10, 64)
	if err != nil {
		return err
	}
	for resource, most := range map[int]uint64{
		unix.RLIMIT_AS: pages*uint64(os.Getpagesize()) + addressSpaceMax, unix.RLIMIT_CORE: 0, unix.RLIMIT_FSIZE: 0,
	} {
		if err := unix.Setrlimit(resource, &unix.Rlimit{Cur: most, Max: most}); err != nil {
			return fmt.Errorf("setrlimit: %w", err)
		}
	}
	return nil
}

// Offsets in struct seccomp_data. All supported architectures are little-endian.
const (
	positionCall     = 0
	positionArch     = 4
	positionArgument = 16 // the low half of the first argument
)

// filterCalls installs a seccomp filter that allows only the system calls that the Go runtime needs
// for memory, threads and already open files.
func filterCalls() error {
	if architecture == 0 {
		return fmt.Errorf("no seccomp filter for %s", runtime.GOARCH)
	}
	load := func(at uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: at}
	}
	respond := func(how uint32) unix.SockFilter { return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: how} }
	// unless skips n instructions unless the accumulator equals value.
	unless := func(value uint32, n uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value, Jf: n}
	}
	allow, refuse := respond(unix.SECCOMP_RET_ALLOW), respond(unix.SECCOMP_RET_ERRNO|uint32(unix.EPERM))
	filter := []unix.SockFilter{
		load(positionArch), {Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: architecture, Jt: 1}, refuse,
		load(positionCall),
		// Allow new threads but not processes. The C library tries clone3, whose flags a filter
		// cannot inspect, and falls back on clone.
		unless(unix.SYS_CLONE3, 1), respond(unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)),
		unless(unix.SYS_CLONE, 4),
		load(positionArgument), {Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: unix.CLONE_THREAD, Jf: 1}, allow, refuse,
		// Allow signals only within this process, since the node runs as the same user.
		unless(unix.SYS_TGKILL, 4),
		load(positionArgument), unless(uint32(os.Getpid()), 1), allow, refuse,
	}
	for _, call := range allowed {
		filter = append(filter, unless(call, 1), allow)
	}
	filter = append(filter, refuse)
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("prctl: %w", err)
	}
	other, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC,
		uintptr(unsafe.Pointer(&program)))
	switch {
	case errno != 0:
		return fmt.Errorf("seccomp: %w", errno)
	case other != 0:
		return fmt.Errorf("seccomp: thread %d has another filter", other)
	}
	return nil
}

// allowed lists the system calls that the Go runtime and the C library need after startup.
var allowed = []uint32{
	unix.SYS_READ, unix.SYS_WRITE, unix.SYS_CLOSE, unix.SYS_EPOLL_PWAIT, unix.SYS_EPOLL_CTL, unix.SYS_PPOLL,
	unix.SYS_MMAP, unix.SYS_MUNMAP, unix.SYS_MADVISE, unix.SYS_MPROTECT, unix.SYS_MREMAP, unix.SYS_BRK,
	unix.SYS_FUTEX, unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_CLOCK_GETTIME, unix.SYS_SCHED_YIELD,
	unix.SYS_SCHED_GETAFFINITY, unix.SYS_RESTART_SYSCALL,
	unix.SYS_GETPID, unix.SYS_GETTID, unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN,
	unix.SYS_SIGALTSTACK,
	unix.SYS_SET_ROBUST_LIST, unix.SYS_RSEQ, unix.SYS_GETRANDOM, unix.SYS_EXIT, unix.SYS_EXIT_GROUP,
}
