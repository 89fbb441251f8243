//go:build linux

package testbed

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"
)

// A network connects hosts, each a namespace, through one bridge. The bridge has its own namespace,
// so the real network is untouched. Host 0 runs the clients.
type network struct {
	prefix     string
	hosts      int
	namespaces []string

	mu        sync.Mutex // guards the fields below
	active    map[int]rules
	lastRules int
}

func newNetwork(hosts int) (_ *network, err error) {
	w := &network{prefix: fmt.Sprintf("jp%d", os.Getpid()), hosts: hosts, active: make(map[int]rules)}
	defer func() {
		if err != nil {
			w.remove()
		}
	}()
	bridge := w.prefix + "b"
	if err := w.add(bridge); err != nil {
		return nil, err
	}
	err = commands(
		[]string{"ip", "-n", bridge, "link", "add", "br0", "type", "bridge"},
		[]string{"ip", "-n", bridge, "link", "set", "br0", "up"},
	)
	if err != nil {
		return nil, err
	}
	for i := range hosts {
		ns, outer := w.host(i), fmt.Sprintf("p%d", i)
		if err := w.add(ns); err != nil {
			return nil, err
		}
		err = commands(
			[]string{"ip", "-n", ns, "link", "add", "eth0", "type", "veth", "peer", "name", outer, "netns", bridge},
			[]string{"ip", "-n", bridge, "link", "set", outer, "master", "br0", "up"},
			[]string{"ip", "-n", ns, "addr", "add", w.address(i) + "/24", "dev", "eth0"},
			[]string{"ip", "-n", ns, "link", "set", "eth0", "up"},
			[]string{"ip", "-n", ns, "link", "set", "lo", "up"},
		)
		if err != nil {
			return nil, err
		}
	}
	return w, nil
}

func (w *network) add(ns string) error {
	if err := command("ip", "netns", "add", ns); err != nil {
		return err
	}
	w.namespaces = append(w.namespaces, ns)
	return nil
}

func (w *network) remove() {
	for _, ns := range w.namespaces {
		_ = command("ip", "netns", "del", ns)
	}
	w.namespaces = nil
}

func (w *network) host(i int) string    { return fmt.Sprintf("%sh%d", w.prefix, i) }
func (w *network) address(i int) string { return fmt.Sprintf("10.78.0.%d", i+1) }

// command returns the command that runs args on a host.
func (w *network) command(i int, args ...string) []string {
	return append([]string{"ip", "netns", "exec", w.host(i)}, args...)
}

// onHost calls do in a host's namespace, so that its sockets belong to that host.
func (w *network) onHost(host int, do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		done <- func() error {
			fd, err := unix.Open(filepath.Join("/run/netns", w.host(host)), unix.O_RDONLY|unix.O_CLOEXEC, 0)
			if err != nil {
				return fmt.Errorf("namespace of host %d: %w", host, err)
			}
			defer unix.Close(fd)
			if err := unix.Setns(fd, unix.CLONE_NEWNET); err != nil {
				return fmt.Errorf("setns: %w", err)
			}
			return do()
		}()
	}()
	return <-done
}
