package member

import (
	"testing"

	"github.com/hashicorp/raft"
)

const instance = "00000000000000010000000000000002"

func TestServerAddress(t *testing.T) {
	who := Ref{ID: "n-1.a_b", Instance: Instance{Hi: 1, Lo: 2}}
	for text, want := range map[string]ServerAddress{
		"n-1.a_b/" + instance + "@10.0.0.1:7600":            {Ref: who, Address: "10.0.0.1:7600"},
		"n-1.a_b/" + instance + "+12@[::1]:7600":            {Ref: who, Move: 12, Address: "[::1]:7600"},
		"n-1.a_b/" + instance + "+18446744073709551615@a:1": {Ref: who, Move: 1<<64 - 1, Address: "a:1"},
	} {
		got := ParseServerAddress(raft.ServerAddress(text))
		if got != want || string(got.Raft()) != text || ParseRef(string(got.Server())) != who {
			t.Errorf("%s: %+v, and back %s", text, got, got.Raft())
		}
	}
	for _, text := range []string{
		"", "a:1", "n1@a:1", "n1/12@a:1", "n1/" + instance, "n1/" + instance + "+0@a:1", "n1/" + instance + "+x@a:1",
		"n1/" + instance + "+@a:1",
		"n1/" + instance + "+18446744073709551616@a:1",
	} {
		if got := ParseServerAddress(raft.ServerAddress(text)); got != (ServerAddress{}) {
			t.Errorf("%s: got %+v; want the zero address", text, got)
		}
	}
}
