package run

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cmd/lockd/internal/sdnotify"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A fakeSystemd is the socket of a service manager whose main process is the test.
type fakeSystemd struct {
	socket int
	files  []int // received so far
}

func newFakeSystemd(t *testing.T) *fakeSystemd {
	t.Helper()
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = unix.Close(socket) })
	path := filepath.Join(t.TempDir(), "notify")
	require.NoError(t, unix.Bind(socket, &unix.SockaddrUnix{Name: path}))
	t.Setenv("NOTIFY_SOCKET", path)
	t.Setenv("WATCHDOG_PID", strconv.Itoa(os.Getpid()))
	t.Setenv("WATCHDOG_USEC", "8000000")
	t.Setenv("MAINPID", "")
	return &fakeSystemd{socket: socket}
}

// received returns the notifications since the last call.
func (s *fakeSystemd) received() (states []string) {
	state, control := make([]byte, 4096), make([]byte, 4096)
	for {
		size, controlSize, _, _, err := unix.Recvmsg(s.socket, state, control, unix.MSG_CMSG_CLOEXEC)
		if err != nil {
			return states
		}
		states = append(states, string(state[:size]))
		messages, _ := unix.ParseSocketControlMessage(control[:controlSize])
		for _, message := range messages {
			files, _ := unix.ParseUnixRights(&message)
			s.files = append(s.files, files...)
		}
	}
}

// after is like received, once virtual time has passed.
func (s *fakeSystemd) after(d time.Duration) []string {
	time.Sleep(d)
	synctest.Wait()
	return s.received()
}

// startStandby reports a wait for the lock "a", while another client holds the lock taken.
func startStandby(t *testing.T, taken string) (_ *fakeSystemd, endWait func()) {
	t.Helper()
	systemd := newFakeSystemd(t)
	conn, err := sdnotify.Dial()
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	b := mem.New()
	t.Cleanup(func() { _ = b.Close() })
	other, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = other.Close(context.Background()) })
	_, err = other.Mutex(taken).Acquire(t.Context())
	require.NoError(t, err)

	f := runFlags{request: lockRequest{names: []string{"a"}}, unit: &unit{systemd: conn}}
	ctx, cancel := context.WithCancel(t.Context())
	go f.standBy(ctx, b)
	require.Equal(t, []string{`STATUS=waiting for "a"`}, systemd.after(0))
	return systemd, cancel
}

func TestUnitOfAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		systemd, endWait := startStandby(t, "a")
		require.Regexp(t, `^READY=1 STATUS=waiting for "a": held by`, strings.Join(systemd.after(standbyDelay), " "))
		require.Equal(t, []string{"WATCHDOG=1", "WATCHDOG=1"}, systemd.after(5*time.Second))
		endWait()
		require.Equal(t, []string{"WATCHDOG=1"}, systemd.after(0), "the command gets a full period")
		require.Empty(t, systemd.after(time.Minute))
	})
}

func TestUnitDuringAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		systemd, endWait := startStandby(t, "unrelated")
		require.Empty(t, systemd.after(electionDelay))
		endWait()
		require.Empty(t, systemd.after(time.Minute), "readiness is left to the command")
	})
}

func TestUnitDuringAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		systemd, _ := startStandby(t, "unrelated")
		require.Contains(t, systemd.after(standbyDelay+electionDelay), "READY=1")
	})
}

func TestUnitOfAnotherProcess(t *testing.T) {
	self := strconv.Itoa(os.Getpid())
	for name, c := range map[string]struct {
		executed, watched, main string
		speaks                  bool
	}{
		"without a watchdog":      {executed: self, speaks: true},
		"before systemd 248":      {watched: self, speaks: true},
		"under a CI runner":       {executed: "1", watched: "1"},
		"nested":                  {executed: "1"},
		"nested, before 248":      {},
		"in the unit's ExecStop=": {executed: self, main: "1"},
	} {
		newFakeSystemd(t)
		t.Setenv("SYSTEMD_EXEC_PID", c.executed)
		t.Setenv("WATCHDOG_PID", c.watched)
		t.Setenv("MAINPID", c.main)
		u := openUnit(io.Discard)
		require.Equal(t, c.speaks, u != nil, name)
		require.Equal(t, c.speaks, !slices.Equal(os.Environ(), u.handOver(nil, os.Environ())), name)
		u.close()
	}
}

func TestUnitWithoutItsSocket(t *testing.T) {
	newFakeSystemd(t)
	t.Setenv("NOTIFY_SOCKET", "/missing")
	var stderr strings.Builder
	require.Nil(t, openUnit(&stderr))
	require.Contains(t, stderr.String(), "cannot notify systemd")
}

func TestUnitRelaysNotifications(t *testing.T) {
	systemd := newFakeSystemd(t)
	u := openUnit(io.Discard)
	require.Equal(t, []string{"WATCHDOG_USEC=5", "NOTIFY_SOCKET=" + u.relay},
		u.handOver([]heldName{{Name: "a"}}, []string{"NOTIFY_SOCKET=/run/notify", "WATCHDOG_PID=7", "WATCHDOG_USEC=5"}))
	command, err := net.ListenUnixgram("unixgram", &net.UnixAddr{})
	require.NoError(t, err)
	defer command.Close()
	relay := &net.UnixAddr{Name: u.relay, Net: "unixgram"}
	tooLong := strings.Repeat("x", 5000)
	for _, state := range []string{"READY=1\nMAINPID=7\nSTATUS=serving", "MAINPID=7", tooLong, "STATUS="} {
		_, err := command.WriteTo([]byte(state), relay)
		require.NoError(t, err)
	}
	read, write, err := os.Pipe()
	require.NoError(t, err)
	defer read.Close()
	_, _, err = command.WriteMsgUnix([]byte("FDSTORE=1"), unix.UnixRights(int(write.Fd())), relay)
	require.NoError(t, err)
	require.NoError(t, write.Close())
	require.FileExists(t, u.relay)
	u.close()
	require.NoDirExists(t, filepath.Dir(u.relay))
	const holding = `STATUS=holding "a"`
	require.Equal(t, []string{holding, "READY=1\n" + holding + ": serving", holding, "FDSTORE=1", "STATUS="},
		systemd.received())
	require.Len(t, systemd.files, 1)
	require.NoError(t, unix.Close(systemd.files[0]))

	// systemd-notify waits until every copy of its pipe is closed.
	require.NoError(t, read.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err = read.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF, "the relay has kept a descriptor")
}

func TestUnitHidesItsRelay(t *testing.T) {
	newFakeSystemd(t)
	u := openUnit(io.Discard)
	defer u.close()
	listed, err := os.ReadFile("/proc/net/unix")
	require.NoError(t, err)
	require.NotContains(t, string(listed), filepath.Base(u.relay))
	dir, err := os.Stat(filepath.Dir(u.relay))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o711), dir.Mode().Perm())
}
