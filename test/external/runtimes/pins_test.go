package runtimes

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These environments do not come from conda-forge.
const (
	debian = "debian"
	npm    = "npm" // package.json, whose tools every JavaScript row can run
)

// pins are the packages' versions, by environment and name.
type pins map[string]map[string]string

func readPins(t *testing.T) pins {
	t.Helper()
	text, err := os.ReadFile("package.json")
	require.NoError(t, err)
	var tools struct{ Dependencies map[string]string }
	require.NoError(t, json.Unmarshal(text, &tools))
	all := pins{npm: tools.Dependencies}

	text, err = os.ReadFile("environments.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		versions := map[string]string{}
		for _, pin := range fields[1:] {
			name, rest, _ := strings.Cut(pin, "=")
			versions[name], _, _ = strings.Cut(rest, "=") // a build can follow
		}
		all[fields[0]] = versions
	}
	return all
}
