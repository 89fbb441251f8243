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

// TypedOnly is the annotation of flags that no variable sets, because it is meant for another command.
const TypedOnly = "typed only"

// WithinVariable tells what runs in the COMMAND of lockd run within which grants it is: see lockapi.Within.
const WithinVariable = "LOCKD_WITHIN"

// Within returns a context that is within these grants.
func Within(ctx context.Context) context.Context {
	return lockapi.Within(ctx, os.Getenv(WithinVariable))
}

// serviceFlags both say which lock service to use, so only one of them may be given.
var serviceFlags = []string{"endpoints", "backend"}

// tlsFlags say how to encrypt connections to --endpoints.
var tlsFlags = []string{"ca", "cert", "key"}

// Variable returns the environment variable that sets a flag.
func Variable(flag string) string {
	return "LOCKD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// SetFromVariables sets the flags that are not on the command line from LOCKD_*. If one of the
// serviceFlags is on the command line, it replaces the variables of both. The tlsFlags say nothing
// about a --backend.
func SetFromVariables(flags *pflag.FlagSet) error {
	var wrong []error
	typed := slices.ContainsFunc(serviceFlags, flags.Changed)
	flags.VisitAll(func(f *pflag.Flag) {
		text := os.Getenv(Variable(f.Name))
		if f.Changed || text == "" || f.Name == "help" || f.Name == "version" || f.Annotations[TypedOnly] != nil || typed && slices.Contains(serviceFlags, f.Name) ||
			flags.Changed("backend") && slices.Contains(tlsFlags, f.Name) {
			return
		}
		wrong = append(wrong, ValueError(Variable(f.Name), flags.Set(f.Name, text)))
	})
	return errors.Join(wrong...)
}

// Variables returns the variables that tell another lockd which service to use. Other users could read
// a password in a URL on the command line, but not in the environment.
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
