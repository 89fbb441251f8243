//go:build !linux

package netns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
)

const signalStop, signalContinue syscall.Signal = 0, 0

// Supported returns nil if this process can create hosts, and otherwise the reason.
func Supported() error {
	return fmt.Errorf("network namespaces and loop devices need Linux: %w", errors.ErrUnsupported)
}

func newHost(netip.Addr) (*Host, error) { return nil, Supported() }

// Enter calls do on the host.
func (h *Host) Enter(func() error) error { return Supported() }

// Dial opens a TCP connection from the host.
func (h *Host) Dial(context.Context, string) (net.Conn, error) { return nil, Supported() }
