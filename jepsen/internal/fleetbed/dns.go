//go:build linux

package fleetbed

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/test/kit/dnstest"
	"github.com/lockd-io/lockd/test/kit/netns"
)

// A DNSFault changes how the name server responds. The zero value is no fault.
type DNSFault struct {
	Stale bool          // it keeps the addresses that it had when the fault began
	Empty bool          // the name does not exist
	Delay time.Duration // before each response
	Cache time.Duration // it reuses an answer for this long
	Cap   int           // it lists at most this many addresses, at random
}

// A nameServer resolves every name to the addresses of the running replicas.
type nameServer struct {
	*dnstest.Server

	mu     sync.Mutex // guards the fields below; never held across I/O
	listed []netip.Addr
	frozen []netip.Addr // the answer that Stale and Cache reuse
	since  time.Time    // when it was frozen
	fault  DNSFault
}

func startNameServer(host *netns.Host) (*nameServer, error) {
	s := new(nameServer)
	err := host.Enter(func() (err error) {
		s.Server, err = dnstest.Listen(host.Address.String()+":53", s.lookup)
		return err
	})
	return s, err
}

func (s *nameServer) list(address netip.Addr, listed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = slices.DeleteFunc(slices.Clone(s.listed), func(a netip.Addr) bool { return a == address })
	if listed {
		s.listed = append(s.listed, address)
	}
}

// SetDNS replaces the name server's fault.
func (f *Fleet) SetDNS(fault DNSFault) {
	f.names.mu.Lock()
	defer f.names.mu.Unlock()
	f.names.fault = fault
	f.names.freeze()
}

func (s *nameServer) freeze() {
	s.frozen = s.listed
	s.since = time.Now()
}

// answer returns the addresses for one query, and the fault.
func (s *nameServer) answer() ([]netip.Addr, DNSFault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.fault.Stale && time.Since(s.since) >= s.fault.Cache {
		s.freeze()
	}
	listed := slices.Clone(s.frozen)
	if s.fault.Cap > 0 {
		rand.Shuffle(len(listed), func(i, j int) { listed[i], listed[j] = listed[j], listed[i] })
		listed = listed[:min(len(listed), s.fault.Cap)]
	}
	return listed, s.fault
}

// ListStrangers makes DNS list two addresses without a replica until remove is called, as a
// selector does that is too wide. One refuses connections, and the other drops packets.
func (f *Fleet) ListStrangers() (remove func()) {
	refusing, silent := f.unusedHost(), f.unusedHost()
	f.up.Store(refusing, true)
	f.names.list(refusing.Address, true)
	f.names.list(silent.Address, true)
	return func() {
		f.names.list(refusing.Address, false)
		f.names.list(silent.Address, false)
		f.up.Delete(refusing)
	}
}

func (s *nameServer) lookup(string, bool) (addresses []string, err error) {
	listed, fault := s.answer()
	time.Sleep(fault.Delay)
	if fault.Empty {
		return nil, nil
	}
	for _, address := range listed {
		addresses = append(addresses, address.String())
	}
	return addresses, nil
}
