package serve

import (
	"crypto/sha256"
	"crypto/subtle"
	"io"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/lockd/internal/cli"
	"github.com/lockd-io/lockd/internal/serving/access"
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

// open returns the configured guard. Call close when it is no longer used.
func (f *accessFlags) open(logger *slog.Logger, stderr io.Writer) (guard *access.Guard, close func(), err error) {
	audit, err := access.OpenAudit(f.audit, stderr, logger)
	if err != nil {
		return nil, nil, cli.Usagef("--audit-log: %w", err)
	}
	guard, err = access.Open(access.Options{Policy: f.policy, Audit: audit, Logger: logger})
	if err != nil {
		audit.Close()
		return nil, nil, cli.Usagef("--policy: %w", err)
	}
	return guard, func() { guard.Close(); audit.Close() }, nil
}

// readPassword returns a function that checks Redis clients' password, or nil if path is "". As
// with Redis's requirepass, the user is "default".
func readPassword(path string, logger *slog.Logger) (check func(user, password string) bool, err error) {
	if path == "" {
		return nil, nil
	}
	password, err := readKey(path, logger)
	if err != nil {
		return nil, cli.Usagef("--redis-password-file: %w", err)
	}
	want := sha256.Sum256(password)
	return func(user, password string) bool {
		got := sha256.Sum256([]byte(password))
		return subtle.ConstantTimeCompare(got[:], want[:]) == 1 && user == "default"
	}, nil
}
