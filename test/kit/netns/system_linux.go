package netns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

const signalStop, signalContinue = unix.SIGSTOP, unix.SIGCONT

// Supported returns nil if this process can create hosts, and otherwise the reason.
func Supported() error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces and loop devices need root")
	}
	return nil
}

func newHost(address netip.Addr) (*Host, error) {
	h := &Host{Address: address}
	err := onThread(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() (err error) {
		if h.namespace, err = os.Open(threadNamespace); err != nil {
			return err
		}
		if h.device, err = openDevice(address); err != nil {
			h.namespace.Close()
		}
		return err
	})
	return h, err
}

// Enter calls do on the host. The processes that do starts and the sockets that it opens, without
// another goroutine, belong to the host.
func (h *Host) Enter(do func() error) error {
	h.entering.Lock()
	defer h.entering.Unlock()
	return onThread(h.join, do)
}

// Dial opens a TCP connection from the host to IP:PORT. Unlike calls of Enter, dials can overlap.
func (h *Host) Dial(ctx context.Context, address string) (conn net.Conn, err error) {
	err = onThread(h.join, func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		return err
	})
	return conn, err
}

// join moves the calling thread to the host.
func (h *Host) join() error { return unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET) }

const threadNamespace = "/proc/thread-self/ns/net"

// onThread calls do on a thread that enter has moved to another network namespace.
func onThread(enter, do func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // unless it is unlocked, the thread exits with the goroutine
		home, err := os.Open(threadNamespace)
		if err == nil {
			defer home.Close()
			err = enter()
		}
		if err == nil {
			err = do()
			if unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) == nil {
				runtime.UnlockOSThread()
			}
		}
		done <- err
	}()
	return <-done
}

// openDevice creates the TUN device of this thread's namespace, and brings it and loopback up.
func openDevice(address netip.Addr) (*os.File, error) {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(socket)
	const path = "/dev/net/tun"
	tun, err := unix.Open(path, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	set := func(fd int, device string, op uint, flags uint16, ip []byte) error {
		request, _ := unix.NewIfreq(device) // fails only for long names
		request.SetUint16(flags)
		if ip != nil {
			_ = request.SetInet4Addr(ip) // fails only for IPv6
		}
		return unix.IoctlIfreq(fd, op, request)
	}
	err = errors.Join(
		set(tun, "eth0", unix.TUNSETIFF, unix.IFF_TUN|unix.IFF_NO_PI, nil),
		set(socket, "eth0", unix.SIOCSIFADDR, 0, address.AsSlice()),
		set(socket, "eth0", unix.SIOCSIFNETMASK, 0, []byte{255, 255, 255, 0}),
		set(socket, "eth0", unix.SIOCSIFFLAGS, unix.IFF_UP, nil),
		set(socket, "lo", unix.SIOCSIFFLAGS, unix.IFF_UP, nil),
	)
	if err != nil {
		return nil, errors.Join(err, unix.Close(tun))
	}
	return os.NewFile(uintptr(tun), path), nil
}
