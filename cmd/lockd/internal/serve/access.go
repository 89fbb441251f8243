package serve

import (
	"crypto/sha256"
	"crypto/subtle"
	"io"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/transport/access"
)

// accessFlags are the flags about who may do what.
type accessFlags struct {
	policy string // file; "" is none
	audit  string // file; "-" is stderr
}

func (f *accessFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.policy, "policy", "", "clients may do what the YAML `FILE` allows, and nothing else; changes of it take effect at once")
	flags.StringVar(&f.audit, "audit-log", "-", "append what was refused, and what operators did, to `FILE`; - is stderr")
}

// open returns the guard that the flags ask for. Call close when nobody uses it any more.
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

// readPassword returns what checks the password of Redis clients, or nil if path is "". As with a Redis
// server that has only a password, the user is "default".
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
