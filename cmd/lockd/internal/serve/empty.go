package serve

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// A template with an unset variable yields an empty setting. If that counted as no setting, a node
// would start without its policy or its keys.

// checkGiven applies checkValue to the flags from the command line and the environment. A list
// counts as a whole, so one of several --join flags can be empty, as in the Helm chart.
func checkGiven(flags *pflag.FlagSet) error {
	var wrong []error
	flags.Visit(func(flag *pflag.Flag) { wrong = append(wrong, checkValue("--"+flag.Name, textOf(flag))) })
	return errors.Join(wrong...)
}

// checkValue returns an error if a setting is empty, or relies on a shell that has not seen it.
func checkValue(source, text string) error {
	switch {
	case strings.TrimSpace(text) == "":
		return cli.NoValue(source)
	case text == "~", strings.HasPrefix(text, "~/"):
		return fmt.Errorf("%s %s: only a shell expands ~. Use an absolute path, or ./%[2]s for a directory named ~",
			source, text)
	}
	return nil
}

// checkEmptyVariables returns an error if a protection's variable is set but empty, and the node
// would run without that protection. Otherwise an empty variable counts as unset. That includes
// the fleet key's, which clients share, and which scripts empty to hide a host's settings.
func (f *serveFlags) checkEmptyVariables() error {
	for _, protection := range []struct {
		flags   string
		settled bool // it is on, or was waived
	}{
		{"policy", f.access.policy != ""},
		{"tls-ca tls-cert tls-key", f.hasTLS() || f.insecure},
		{"cluster-key-file", f.clusterKeyFile != "" || f.fleet.Given()},
	} {
		for flag := range strings.FieldsSeq(protection.flags) {
			if text, isSet := os.LookupEnv(cli.Variable(flag)); isSet && text == "" && !protection.settled {
				return cli.Usagef("%s is set but empty, so the node would run without that protection: "+
					"give it a value, or unset it", cli.Variable(flag))
			}
		}
	}
	return nil
}
