//go:build unix

package transport

import (
	"math"

	"golang.org/x/sys/unix"
)

// descriptorLimit returns the process's open file limit, which can change at run time. limited is
// false if the limit is infinite or unknown.
func descriptorLimit() (limit int, limited bool) {
	var of unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &of) != nil || uint64(of.Cur) > math.MaxInt32 {
		return 0, false
	}
	return int(of.Cur), true
}
