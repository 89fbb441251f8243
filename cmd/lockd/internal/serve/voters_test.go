package serve

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

// The defaults of a node are not mistaken for an edit of its configuration.
func TestVotersDefaults(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for _, line := range []string{"", "--leave-on-close", "--data-dir d", "--data-dir d --leave-on-close"} {
		f, flags := new(serveFlags), pflag.NewFlagSet("serve", pflag.ContinueOnError)
		f.add(flags)
		require.NoError(t, flags.Parse(strings.Fields("--voters 3 --join 127.0.0.1:1 --listen 127.0.0.1:1 "+line)))
		require.NoError(t, f.readConfig(flags))
		require.NoError(t, f.setDefaults(t.Context(), flags))
		require.NoError(t, f.validate(new(serveFlags)))
		require.NoError(t, (&nextStart{running: f}).check())
	}
}

// A default directory always leaves, and no flag is ignored silently.
func TestStayingNeedsADataDir(t *testing.T) {
	f, flags := new(serveFlags), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	f.add(flags)
	require.NoError(t, flags.Parse(strings.Fields("--voters 3 --join 127.0.0.1:1 --leave-on-close=false")))
	if err := f.setDefaults(t.Context(), flags); !strings.Contains(fmt.Sprint(err), "requires --data-dir") {
		t.Errorf("got %v; want it to ask for --data-dir", err)
	}
}
