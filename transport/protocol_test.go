package transport

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// allListeners returns listeners of all protocols that every port recognizes.
func allListeners() (all []*protocolListener) {
	for _, p := range []Protocol{Node, GRPC, HTTP, RESP, TLS} {
		all = append(all, newProtocolListener(p, nil))
	}
	return all
}

// noProtocol is the expectation for unknown protocols.
var noProtocol Protocol

func TestClassify(t *testing.T) {
	for _, c := range []struct {
		head    string
		want    Protocol
		decided bool
	}{
		{"", noProtocol, false},
		{"L", noProtocol, false},
		{"LKD", noProtocol, false},
		{"LKD1", Node, true},
		{"LKD1R\x01\x02", Node, true},
		{"LKD2", noProtocol, true},
		{preface, GRPC, true},
		{preface[:23], noProtocol, false},
		{"PRI * HTTP/1.1\r\n\r\nSM\r\n\r\n", noProtocol, true},
		{"P", noProtocol, false},
		{"GET / HTTP/1.1\r\n", HTTP, true},
		{"GET", noProtocol, false},
		{"GETX", noProtocol, true},
		{"POST / HTTP/1.1\r\n", HTTP, true},
		{"OPTIONS *", HTTP, true},
		{"get /", noProtocol, true},
		{"*", RESP, true},
		{"*1\r\n$4\r\nPING\r\n", RESP, true},
		{"PING\r\n", RESP, true},
		{"ping", RESP, true},
		{"set a b nx", RESP, true},
		{"SET", noProtocol, false},
		{"Host: x\r\n", noProtocol, true},
		{"\x16", noProtocol, false},
		{"\x16\x03\x01", TLS, true},
		{"\x00", noProtocol, true},
		{"SSH-2.0-x", noProtocol, true},
	} {
		name := ""
		f, decided := classify([]byte(c.head), allListeners())
		if f != nil {
			name = f.protocol.Name
		}
		if name != c.want.Name || decided != c.decided {
			t.Errorf("classify(%q) = %q, %v; want %q, %v", c.head, name, decided, c.want.Name, c.decided)
		}
	}
}

// A port can serve a custom protocol. An ambiguous one is rejected when it is declared, not when a
// client connects.
func TestCustomProtocol(t *testing.T) {
	p := openPort(t, Options{})
	toy := Protocol{Name: "toy", Prefixes: []string{"TOY "}, Refusal: "NO "}
	early := dialAndSend(t, p, "TOY before")
	if _, err := early.Read(make([]byte, 1)); err == nil {
		t.Error("there was an answer before the protocol was served")
	}
	listener := p.Listener(toy)
	dialAndSend(t, p, "TOY story")
	nc, err := listener.Accept()
	require.NoError(t, err)
	defer nc.Close()
	got := make([]byte, 9)
	if _, err := io.ReadFull(nc, got); err != nil || string(got) != "TOY story" {
		t.Errorf("got %q, %v; want %q", got, err, "TOY story")
	}
	listener.Close()
	late := dialAndSend(t, p, "TOY after")
	if text, _ := io.ReadAll(late); string(text) != toy.Refusal {
		t.Errorf("refused with %q", text)
	}
	for name, bad := range map[string]Protocol{
		"no name":                  {Prefixes: []string{"X"}},
		"no prefix":                {Name: "x"},
		"an empty prefix":          {Name: "x", Prefixes: []string{""}},
		"too long":                 {Name: "x", Prefixes: []string{strings.Repeat("x", SniffSizeMax+1)}},
		"has another's prefix":     {Name: "x", Prefixes: []string{"GET / RTSP"}},
		"is a prefix of another's": {Name: "x", Prefixes: []string{"TO"}},
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: no panic", name)
				}
			}()
			p.Listener(bad)
		}()
	}
}

// httpLine matches the start of a request that a web page can send without a preflight.
var httpLine = regexp.MustCompile(`^(GET|HEAD|POST) `)

// The result does not depend on how the bytes arrive and is known after SniffSizeMax bytes; HTTP is
// never RESP.
func FuzzClassify(f *testing.F) {
	listeners := allListeners()
	for _, of := range listeners {
		for _, first := range of.protocol.Prefixes {
			f.Add([]byte(first + "more"))
		}
	}
	f.Add([]byte("POST / HTTP/1.1\r\nHost: a\r\n\r\n*1\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		whole, decided := classify(b, listeners)
		if !decided && len(b) >= SniffSizeMax {
			t.Fatalf("not decided after %d bytes", len(b))
		}
		for n := range b {
			if p, d := classify(b[:n], listeners); d && (!decided || p != whole) {
				t.Fatalf("%q is %v, but %q is %v", b[:n], p, b, whole)
			}
		}
		if whole != nil && whole.protocol.Name == RESP.Name && httpLine.Match(b) {
			t.Fatalf("%q was classified as RESP", b)
		}
	})
}
