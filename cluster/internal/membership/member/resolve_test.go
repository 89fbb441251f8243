package member

import (
	"slices"
	"testing"
)

// Several nodes have one DNS name, like a headless service in Kubernetes: all addresses are used.
func TestNameOfSeveralNodes(t *testing.T) {
	if got := withPort([]string{"10.0.0.1", "10.0.0.2", "::1"}, "76"); !slices.Equal(got,
		[]string{"10.0.0.1:76", "10.0.0.2:76", "[::1]:76"}) {
		t.Errorf("got %v; want each address with the port", got)
	}
	if got := withPort(slices.Repeat([]string{"10.0.0.1"}, 99), "76"); len(got) != resolvedMax {
		t.Errorf("%d addresses of one name", len(got))
	}
	if got := Resolve(t.Context(), "localhost:7600"); len(got) == 0 || got[0] == "localhost:7600" {
		t.Errorf("localhost is %v", got)
	}
	for _, same := range []string{"10.0.0.1:7600", "[::1]:7600", "nowhere"} {
		if got := Resolve(t.Context(), same); !slices.Equal(got, []string{same}) {
			t.Errorf("%s: got %v; want it unchanged", same, got)
		}
	}
}

func TestPortBelow(t *testing.T) {
	for address, want := range map[string]string{"h:7601": "h:7600", "[::1]:2": "[::1]:1", "h:1": "", "h:x": "", "h": ""} {
		got, ok := PortBelow(address)
		if ok != (want != "") || ok && got != want {
			t.Errorf("%s: %q %t, want %q", address, got, ok, want)
		}
	}
}
