package sdnotify

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// The limits of one notification: systemd's for its bytes, and the kernel's for its files.
const messageSizeMax, filesMax = 4096, 253

// Relay opens a socket for the NOTIFY_SOCKET of a child process. It passes each notification from
// this service's processes through edit, and then on to systemd with its file descriptors. stop
// closes the socket once all that it has received is passed on.
func (c *Conn) Relay(edit func(state string) string) (address string, stop func(), err error) {
	socket, address, err := listen("/run", os.TempDir())
	if err != nil {
		return "", nil, err
	}
	if err := requestCredentials(socket); err != nil {
		remove(socket, address)
		return "", nil, err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.relay(socket, edit)
	}()
	return address, func() {
		if _, err := socket.WriteTo(nil, &net.UnixAddr{Name: address, Net: "unixgram"}); err == nil {
			<-done
		}
		remove(socket, address)
	}, nil
}

// listen creates a socket in the first directory that allows it. An abstract socket is the last
// resort, because a daemon that implements the protocol by hand might expect a path.
func listen(dirs ...string) (socket *net.UnixConn, address string, err error) {
	for _, dir := range dirs {
		if socket, path, err := listenInSecret(dir); err == nil {
			return socket, path, nil
		}
	}
	if socket, err = net.ListenUnixgram("unixgram", &net.UnixAddr{}); err != nil {
		return nil, "", err
	}
	return socket, socket.LocalAddr().String(), nil
}

// listenInSecret creates a socket that any user can write to, as a daemon might switch users, but
// that no stranger can find. A stranger could stall the relay with a file whose close blocks.
func listenInSecret(parent string) (socket *net.UnixConn, path string, err error) {
	dir, err := os.MkdirTemp(parent, "lockd-notify-")
	if err != nil {
		return nil, "", err
	}
	// /proc/net/unix shows the name that a socket was bound to.
	public, path := filepath.Join(dir, rand.Text()), filepath.Join(dir, rand.Text())
	if socket, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: public}); err != nil {
		return nil, "", errors.Join(err, os.Remove(dir))
	}
	if err := errors.Join(os.Rename(public, path), os.Chmod(path, 0o666), os.Chmod(dir, 0o711)); err != nil {
		remove(socket, path)
		return nil, "", err
	}
	return socket, path, nil
}

func remove(socket *net.UnixConn, address string) {
	if filepath.IsAbs(address) {
		_ = os.Remove(address)
		_ = os.Remove(filepath.Dir(address))
	}
	_ = socket.Close()
}

// relay passes notifications on until it receives an empty one from this process.
func (c *Conn) relay(socket *net.UnixConn, edit func(string) string) {
	state := make([]byte, messageSizeMax)
	control := make([]byte, unix.CmsgSpace(unix.SizeofUcred)+unix.CmsgSpace(filesMax*unix.SizeofInt))
	for {
		size, controlSize, flags, _, err := socket.ReadMsgUnix(state, control)
		if err != nil {
			return
		}
		sender, files := parseControl(control[:controlSize])
		switch {
		case sender == nil || flags&(unix.MSG_TRUNC|unix.MSG_CTRUNC) != 0:
		case size == 0 && int(sender.Pid) == os.Getpid():
			return
		case isTrusted(sender):
			c.notifyWithFiles(edit(string(state[:size])), files)
		}
		for _, file := range files {
			_ = unix.Close(file) // the sender of BARRIER=1 waits for this
		}
	}
}

func requestCredentials(socket *net.UnixConn) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var refused error
	err = raw.Control(func(fd uintptr) { refused = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PASSCRED, 1) })
	return errors.Join(err, refused)
}

func parseControl(control []byte) (sender *unix.Ucred, files []int) {
	messages, _ := unix.ParseSocketControlMessage(control) // the kernel wrote it
	for _, message := range messages {
		if credentials, err := unix.ParseUnixCredentials(&message); err == nil {
			sender = credentials
		}
		if rights, err := unix.ParseUnixRights(&message); err == nil {
			files = append(files, rights...)
		}
	}
	return sender, files
}

// isTrusted reports whether a sender may speak for the service, because any process can write to
// an abstract socket. The same user could also kill the service. A daemon that has switched to
// another user is still in the service's cgroup.
func isTrusted(sender *unix.Ucred) bool {
	if int(sender.Uid) == os.Getuid() {
		return true
	}
	ours, _ := os.ReadFile("/proc/self/cgroup")
	theirs, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", sender.Pid))
	return len(ours) > 0 && bytes.Equal(ours, theirs)
}

// notifyWithFiles bypasses package net, which cannot send files on a connected datagram socket.
func (c *Conn) notifyWithFiles(state string, files []int) {
	raw, err := c.socket.SyscallConn()
	if err != nil || state == "" {
		return
	}
	_ = raw.Write(func(fd uintptr) (done bool) {
		return !errors.Is(unix.Sendmsg(int(fd), []byte(state), unix.UnixRights(files...), nil, 0), unix.EAGAIN)
	})
}
