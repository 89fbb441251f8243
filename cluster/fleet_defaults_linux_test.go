package cluster

import (
	"net/netip"
	"runtime"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Under RestrictAddressFamilies, a socket of another family fails with EAFNOSUPPORT.
func TestAddressesWithoutNetlink(t *testing.T) {
	want, err := interfaceAddresses()
	require.NoError(t, err)
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_SOCKET, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EAFNOSUPPORT)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	found := make(chan []netip.Addr)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine, and so does its filter
		assert.NoError(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
		_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0,
			uintptr(unsafe.Pointer(&unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})))
		assert.Zero(t, errno)
		own, err := interfaceAddresses()
		assert.NoError(t, err)
		found <- own
	}()
	got := <-found
	require.Contains(t, got, netip.MustParseAddr("127.0.0.1"))
	require.Subset(t, want, got)
}

func TestAddressesInProc(t *testing.T) {
	const table = `  +-- 0.0.0.0/0 3 0 5
     |-- 10.0.0.0
        /24 link UNICAST
     |-- 10.0.0.7
        /32 link UNICAST
        /32 host LOCAL
     |-- 10.0.0.255
        /32 link BROADCAST
     |-- 127.0.0.0
        /8 host LOCAL
`
	require.Equal(t, []netip.Addr{netip.MustParseAddr("10.0.0.7")}, localRoutes("Main:\n"+table+"Local:\n"+table))
	require.Equal(t, []netip.Addr{netip.MustParseAddr("fd00::2")},
		interfacesIPv6("fd000000000000000000000000000002 04 40 00 82     eth0\n"))
}
