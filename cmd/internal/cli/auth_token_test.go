package cli

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestAuthTokenFileMustHaveAnEffect(t *testing.T) {
	for url, valid := range map[string]bool{
		"lockd://a:1": true, "lockd://a:1?auth-token-file=b": false, "redis://a": false,
	} {
		command := new(cobra.Command)
		new(Service).AddFlags(command)
		require.NoError(t, command.ParseFlags([]string{"--backend", url, "--auth-token-file", "token"}))
		if err := Configure(command.Flags()); (err == nil) != valid {
			t.Errorf("%s: got %v; want valid: %t", url, err, valid)
		}
	}
}
