package cli

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/lockapi"
)

// TypedOnly annotates flags that ignore their environment variable, because it is meant for another
// command.
const TypedOnly = "typed only"

// WithinVariable passes the enclosing grants to the COMMAND of lockd run: see lockapi.Within.
const WithinVariable = "LOCKD_WITHIN"

// Within returns a context that carries the grants in WithinVariable.
func Within(ctx context.Context) context.Context {
	return lockapi.Within(ctx, os.Getenv(WithinVariable))
}

// serviceFlags each select the lock service, so they are mutually exclusive.
var serviceFlags = []string{"endpoints", "backend"}

// tlsFlags configure TLS for --endpoints.
var tlsFlags = []string{"ca", "cert", "key"}

// Variable returns the environment variable that sets a flag.
func Variable(flag string) string {
	return "LOCKD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// SetFromVariables sets the flags that are not on the command line from LOCKD_*. Either of the
// serviceFlags on the command line overrides the variables of both. The variables of the tlsFlags
// are ignored with --backend.
func SetFromVariables(flags *pflag.FlagSet) error {
	var wrong []error
	typed := slices.ContainsFunc(serviceFlags, flags.Changed)
	flags.VisitAll(func(f *pflag.Flag) {
		text := os.Getenv(Variable(f.Name))
		if f.Changed || text == "" || f.Name == "help" || f.Name == "version" || f.Annotations[TypedOnly] != nil ||
			typed && slices.Contains(serviceFlags, f.Name) ||
			flags.Changed("backend") && slices.Contains(tlsFlags, f.Name) {
			return
		}
		wrong = append(wrong, ValueError(Variable(f.Name), flags.Set(f.Name, text)))
	})
	return errors.Join(wrong...)
}

// Variables returns the environment variables that select this service for another lockd process.
// Unlike a command line, the environment hides a password in a URL from other users.
func (s *Service) Variables() []string {
	token := Variable("token-file") + "=" + s.tokenFile
	if s.backend != "" {
		return []string{Variable("backend") + "=" + s.backend, token}
	}
	all := []string{Variable("endpoints") + "=" + strings.Join(s.endpoints, ","), token}
	for _, name := range tlsFlags {
		all = append(all, Variable(name)+"="+s.flags.Lookup(name).Value.String())
	}
	return all
}
