package serve

import (
	"io"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// accessFlags configure authorization and auditing.
type accessFlags struct {
	policy string // file; "" is none
	audit  string // file; "-" is stderr
}

func (f *accessFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.policy, "policy", "",
		"authorize clients by the YAML policy in `FILE`, which is reloaded when it changes")
	flags.StringVar(&f.audit, "audit-log", "-", "append denied requests and operator actions to `FILE`; - is stderr")
}

// apply sets the policy and the audit log.
func (f *accessFlags) apply(c *server.Config, stderr io.Writer) error {
	c.PolicyFile = f.policy
	switch f.audit {
	case "":
		return cli.Usagef("--audit-log: must be a file, or - for stderr")
	case "-":
		c.AuditWriter = stderr
	default:
		c.AuditFile = f.audit
	}
	return nil
}

// readPassword returns the Redis clients' password, or "" if path is "".
func readPassword(path string, logger *slog.Logger) (string, error) {
	if path == "" {
		return "", nil
	}
	password, err := readKey(path, logger)
	if err != nil {
		return "", cli.Usagef("--redis-password-file: %w", err)
	}
	return string(password), nil
}
