package main

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/dnstest"
)

// A nameServer implements the feature "hosts" for Go's resolver.
type nameServer struct {
	hosts atomic.Pointer[clientdriver.Request]
}

// install makes it the name server of this process.
func (s *nameServer) install(r clientdriver.Request) error {
	s.hosts.Store(&r)
	server, err := dnstest.Listen("127.0.0.1:0", s.lookup) // until the process exits
	if err != nil {
		return err
	}
	net.DefaultResolver = server.Resolver()
	return nil
}

func (s *nameServer) lookup(name string, typeA bool) ([]string, error) {
	r := s.hosts.Load()
	addresses, known := r.Hosts[name]
	if known && typeA {
		time.Sleep(time.Duration(r.LookupMillis) * time.Millisecond)
	}
	return addresses, nil
}
