package member

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"
)

// serveDNS responds to one query on a stream. It fails the queries for the IPv4 addresses of names
// that begin with "failing", and says of all others that there is no such name.
func serveDNS(conn net.Conn) {
	const serverFailure, noSuchName = 0x8582, 0x8583
	defer conn.Close()
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	message := make([]byte, size)
	if _, err := io.ReadFull(conn, message); err != nil {
		return
	}
	flags := uint16(noSuchName)
	if strings.Contains(string(message), "failing\x04test\x00\x00\x01") {
		flags = serverFailure
	}
	binary.BigEndian.PutUint16(message[2:], flags)
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, size), message...))
}

// Go 1.26's resolver reports only one error of a lookup's queries, so "no such host" can hide
// a server's failure: see findings/go-resolver-hides-a-failure.sh.
func TestFailureOutranksNoSuchName(t *testing.T) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go serveDNS(server)
		return client, nil
	}}
	for names, want := range map[string]bool{
		"missing.test.:1":                 true,
		"failing.test.:1":                 false,
		"missing.test.:1 failing.test.:1": false,
		"failing.test.:1 missing.test.:1": false,
	} {
		for range 100 { // the order of the responses decides which error it is
			if _, err := ResolveAll(t.Context(), resolver, strings.Fields(names)); err == nil || IsNoSuchName(err) != want {
				t.Fatalf("%s: got %v; want it to count as an answer: %v", names, err, want)
			}
		}
	}
}
