package transport

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/internal/pki"
)

// A Protocol describes how to recognize a protocol's connections and how to refuse them. A port can
// serve protocols that this package does not define; see Port.Listener.
type Protocol struct {
	// Name identifies the protocol on a port, and in logs.
	Name string
	// Prefixes lists the possible first bytes of a connection, each at most SniffSizeMax long. None
	// may be a prefix of another protocol's, or vice versa.
	Prefixes []string
	// Refusal is sent before a connection is closed because the protocol has no listener or a limit
	// is reached. It is a message in the protocol itself; "" sends nothing. For GRPC, Refusal and
	// PlaintextRefusal are error messages.
	Refusal string
	// PlaintextRefusal is sent to a plaintext connection on a port that requires TLS.
	PlaintextRefusal string
	// ALPN is the protocol's name in TLS negotiation. If it is empty, the protocol is never
	// negotiated.
	ALPN string
}

// nodeMagic starts every stream between nodes. No HTTP method or RESP command starts with it.
const nodeMagic = "LKD1"

// Every port recognizes these protocols, so that it can refuse them properly if they have no
// listener.
var (
	// Node is the protocol between nodes: Raft, forwarded commands and control requests. It has no
	// Refusal, because a node trusts nothing before the handshake. Its PlaintextRefusal only
	// explains why the handshake fails.
	Node = Protocol{
		Name: "node", Prefixes: []string{nodeMagic}, ALPN: pki.ProtocolNode,
		PlaintextRefusal: string([]byte{1, 0, versionTLS}),
	}
	// GRPC is HTTP/2, recognized by its connection preface.
	GRPC = Protocol{
		Name: "grpc", Prefixes: []string{"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"}, ALPN: pki.ProtocolGRPC,
		Refusal: "lockd: gRPC " + phrase.NotServed,
		PlaintextRefusal: "lockd: " + phrase.NeedsTLS +
			": specify its CA (lockd --ca FILE; etcdctl --cacert FILE, and https://)",
	}
	// HTTP is HTTP/1.
	HTTP = Protocol{
		Name: "http", Prefixes: []string{"GET ", "HEAD ", "POST ", "PUT ", "PATCH ", "DELETE ", "LOCK ", "UNLOCK ",
			"OPTIONS ", "CONNECT ", "TRACE "}, ALPN: pki.ProtocolHTTP,
		Refusal: httpResponse("503 Service Unavailable", "unavailable", "lockd: HTTP "+phrase.NotServed),
		PlaintextRefusal: httpResponse("400 Bad Request", "invalid",
			"lockd: "+phrase.NeedsTLS+": use https:// (curl --cacert ca.pem https://...)"),
	}
	// RESP is the Redis protocol. Client libraries send arrays; health checks and humans send
	// inline commands. No prefix can also start an HTTP request, because a web page can make a
	// browser POST arbitrary text to any port, and its lines would run as commands.
	//
	// A starting node refuses with LOADING, as Redis does, so that clients retry. On any other
	// error they would give up, even on a release.
	RESP = Protocol{
		Name: "resp", Prefixes: append([]string{"*"}, inline("PING", "AUTH ", "HELLO", "INFO", "SELECT ", "SET ", "SETNX ",
			"DEL ", "EXISTS ", "PTTL ", "TTL ", "QUIT")...),
		Refusal:          "-LOADING lockd does not serve the Redis protocol at this time\r\n",
		PlaintextRefusal: "-ERR lockd: " + phrase.NeedsTLS + ": use rediss:// (redis-cli --tls --cacert ca.pem)\r\n",
	}
	// TLS is required by a port with credentials. Other ports recognize it in order to send a
	// proper error.
	TLS = Protocol{
		Name: "tls", Prefixes: []string{"\x16\x03"},
		// A fatal alert: protocol_version. OpenSSL and Go report it by that name.
		Refusal: "\x15\x03\x01\x00\x02\x02\x46",
	}
)

// httpResponse returns an HTTP/1 error response that closes the connection. Its body is JSON, like
// any other error's.
func httpResponse(status, code, text string) string {
	body := fmt.Sprintf("{\"error\":%q,\"code\":%q}\n", text, code)
	return fmt.Sprintf("HTTP/1.1 %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n"+
		"Connection: close\r\n\r\n%s", status, len(body), body)
}

// negotiatedBy reports whether p is allowed on a connection with the given ALPN result. Without
// ALPN, as with Redis clients, any protocol except Node is allowed.
func (p *Protocol) negotiatedBy(alpn string) bool {
	return alpn == p.ALPN || alpn == "" && p.Name != Node.Name
}

// inline returns the commands in upper and lower case.
func inline(commands ...string) (all []string) {
	for _, command := range commands {
		all = append(all, command, strings.ToLower(command))
	}
	return all
}

// mustBeValid panics if p is incomplete or cannot be distinguished from another protocol.
func (p *Protocol) mustBeValid(others []*protocolListener) {
	if p.Name == "" || len(p.Prefixes) == 0 {
		panic("transport: a Protocol needs a Name and Prefixes")
	}
	for _, prefix := range p.Prefixes {
		if prefix == "" || len(prefix) > SniffSizeMax {
			panic(fmt.Sprintf("transport: protocol %s: a prefix must have 1 to %d bytes, got %q", p.Name, SniffSizeMax, prefix))
		}
		for _, l := range others {
			for _, taken := range l.protocol.Prefixes {
				if strings.HasPrefix(prefix, taken) || strings.HasPrefix(taken, prefix) {
					panic(fmt.Sprintf("transport: protocols %s and %s both begin with %q",
						p.Name, l.protocol.Name, min(prefix, taken)))
				}
			}
		}
	}
}

// classify finds the protocol of a connection by its first bytes; l is nil if it is unknown.
// decided is false while more bytes are needed.
func classify(head []byte, listeners []*protocolListener) (l *protocolListener, decided bool) {
	decided = true
	for _, l := range listeners {
		for _, prefix := range l.protocol.Prefixes {
			switch {
			case len(head) >= len(prefix) && string(head[:len(prefix)]) == prefix:
				return l, true
			case len(head) < len(prefix) && bytes.HasPrefix([]byte(prefix), head):
				decided = false
			}
		}
	}
	return nil, decided
}
