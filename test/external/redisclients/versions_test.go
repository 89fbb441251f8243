//go:build external

package redisclients

import (
	"strings"
	"testing"
)

// A library has a display name and a package name.
type library struct{ name, packaged string }

// title names the client's libraries with their installed versions.
func (c client) title(t *testing.T) string {
	t.Helper()
	var parts []string
	for _, l := range c.libraries {
		version, err := c.version(l.packaged)
		if err != nil {
			t.Fatalf("%s: %v: .ci/deps clients installs it", l.packaged, err)
		}
		parts = append(parts, l.name+" "+version)
	}
	return strings.Join(parts, " over ")
}
