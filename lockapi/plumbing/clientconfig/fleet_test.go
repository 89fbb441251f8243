package clientconfig

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFleetFromVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	a, b := strings.Repeat("a", 32), strings.Repeat("b", 32)
	require.NoError(t, os.WriteFile("b", []byte(b+"\n"), 0o600))
	for variables, want := range map[string]string{
		"KEY=" + a + " NAME=prod":        "prod " + a + " []",
		"KEY_FILE=b OTHER_KEY=" + a:      " " + b + " [" + a + "]",
		"KEY=" + a + " OTHER_KEY_FILE=b": " " + a + " [" + b + "]",
		"KEY=" + a + " KEY_FILE=b":       "either LOCKD_FLEET_KEY or LOCKD_FLEET_KEY_FILE",
		"KEY=short":                      "key has 5 bytes",
		"KEY_FILE=b OTHER_KEY=short":     "other key 1 has 5 bytes",
		"NAME=prod":                      "but not its key",
		"OTHER_KEY=" + a:                 "but not its key",
	} {
		t.Run(variables, func(t *testing.T) {
			for _, v := range strings.Fields(variables) {
				name, value, _ := strings.Cut(v, "=")
				t.Setenv("LOCKD_FLEET_"+name, value)
			}
			given, err := FromEnvironment()
			require.NoError(t, err)
			source := given.Fleet
			f, err := source.Load()
			got := fmt.Sprintf("%s %s %s", f.Name, f.Key, f.OtherKeys)
			if err != nil {
				got = err.Error()
			}
			require.True(t, source.Given(), got)
			require.Contains(t, got, want)
		})
	}
}

// A fleet's client takes its endpoints from the file, but must not act under the file's identity.
func TestFleetReplacesCredentials(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = `{"endpoints": ["a:1"], "ca": "a", "cert": "c", "key": "k", "auth-token-file": "t"}`
	require.NoError(t, os.WriteFile("f", []byte(text), 0o600))
	fleet := Fleet{KeyFile: "key"}
	c, err := Resolve(Settings{Fleet: fleet}, "f")
	require.NoError(t, err)
	require.Equal(t, "a:1", c.Endpoints[0])
	require.Empty(t, c.CA)
	require.False(t, c.hasIdentity(), fmt.Sprint(c))
	_, err = Resolve(Settings{Fleet: fleet, Endpoints: []string{"b:1"}}, "missing")
	require.NoError(t, err)
	for _, given := range []Settings{{CA: "a"}, {Cert: "c"}, {Key: "k"}} {
		given.Fleet = fleet
		_, err = Resolve(given, "f")
		require.ErrorIs(t, err, errFleetAndFiles)
	}
}
