package worker

import "golang.org/x/sys/unix"

// architecture identifies the system call ABI for the seccomp filter.
const architecture = unix.AUDIT_ARCH_AARCH64
