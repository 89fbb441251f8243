package serve

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// A node leaves on SIGTERM unless its disk is meant to be reused, and its defaults are not mistaken
// for an edit of its configuration.
func TestVotersDefaults(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for line, leaves := range map[string]bool{
		"": true, "--leave-on-stop=false": false, "--data-dir d": false, "--data-dir d --leave-on-stop": true,
	} {
		f, flags := new(serveFlags), pflag.NewFlagSet("serve", pflag.ContinueOnError)
		f.add(flags)
		require.NoError(t, flags.Parse(strings.Fields("--voters 3 --join 127.0.0.1:1 --listen 127.0.0.1:1 "+line)))
		require.NoError(t, f.readConfig(flags))
		require.NoError(t, f.setDefaults(t.Context(), flags))
		require.True(t, f.leaveOnStop == leaves, line+": wrong default of --leave-on-stop")
		require.NoError(t, f.validate(new(serveFlags)))
		require.NoError(t, (&nextStart{running: f}).check())
	}
}
