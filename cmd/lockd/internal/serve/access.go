package serve

import (
	"errors"
	"io"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/internal/docs"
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
	flags.AddFlag(&pflag.Flag{Name: "redis-password-file", Value: removedPassword{}, Hidden: true})
}

// apply sets the policy and the audit log.
func (f *accessFlags) apply(c *server.Config, stderr io.Writer) {
	c.PolicyFile = f.policy
	if f.audit == "-" {
		c.AuditWriter = stderr
	} else {
		c.AuditFile = f.audit
	}
}

// A removedPassword is the value of --redis-password-file. As a flag, it also catches the YAML
// key and the variable, which would otherwise get only a warning and leave the port open.
type removedPassword struct{}

func (removedPassword) String() string { return "" }
func (removedPassword) Type() string   { return "string" }

func (removedPassword) Set(string) error {
	return errors.New("the Redis password was removed, because it left the other protocols open. Use --policy, " +
		"with the password as an auth token: lockd auth-token FILE prints its hash. See " +
		docs.At + "docs/guide/redis.md#authenticate")
}
