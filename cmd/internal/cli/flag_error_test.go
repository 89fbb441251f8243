package cli

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestDurationFlagsSayWhatTheyAccept(t *testing.T) {
	var flags pflag.FlagSet
	flags.Duration("plain", 0, "")
	flags.Var(new(Duration), "days", "")
	for name, examples := range map[string]string{"plain": "30s or 5m", "days": "90m, 12h or 2d"} {
		err := FlagError(nil, flags.Set(name, "soon"))
		require.EqualError(t, err, "--"+name+" soon: must be a duration, such as "+examples)
	}
}
