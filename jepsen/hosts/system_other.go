//go:build !linux

package hosts

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"
	"time"
)

const signalStop, signalContinue syscall.Signal = 0, 0

// Supported returns nil if this process can create hosts and volumes, and otherwise the reason.
func Supported() error {
	return fmt.Errorf("network namespaces and loop devices need Linux: %w", errors.ErrUnsupported)
}

func newHost(netip.Addr) (*Host, error) { return nil, Supported() }

// Enter calls do on the host.
func (h *Host) Enter(func() error) error { return Supported() }

func setFrozen(*os.File, bool) error { return Supported() }

func allocate(*os.File, int64, int64) error { return Supported() }

// AccessTime returns when a file on a volume was last read, or the zero time if that is unknown.
func AccessTime(string) time.Time { return time.Time{} }
