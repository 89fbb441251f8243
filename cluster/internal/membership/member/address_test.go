package member

import "testing"

// If a node advertised a wildcard address, every other node would dial itself instead.
func TestDialableAddresses(t *testing.T) {
	for address, dialable := range map[string]bool{
		"127.0.0.1:1": true, "node:65535": true, "[::1]:7600": true,
		"0.0.0.0:7600": false, "[::]:7600": false, ":7600": false, "node:0": false, "node:65536": false, "node": false,
	} {
		if err := ValidAddress(address, Dialable); (err == nil) != dialable {
			t.Errorf("%s: got %v; want dialable: %t", address, err, dialable)
		}
	}
}
