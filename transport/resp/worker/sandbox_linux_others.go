//go:build linux && !amd64 && !arm64

package worker

// architecture is 0 because there is no seccomp filter for this platform.
const architecture = 0
