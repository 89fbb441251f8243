package cli

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// TypedOnly annotates flags that ignore their environment variable, because it is meant for another
// command.
const TypedOnly = "typed only"

// serviceFlags each select the lock service, so they are mutually exclusive.
var serviceFlags = []string{"endpoints", "backend"}

// tlsFlags configure TLS for --endpoints.
var tlsFlags = []string{"ca", "cert", "key"}

// fleetFlags are an alternative to the tlsFlags.
var fleetFlags = []string{"fleet-key-file", "fleet-other-key-file", "fleet-name"}

// Variable returns the environment variable that sets a flag.
func Variable(flag string) string {
	return "LOCKD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// setFromVariables sets the flags that are not on the command line from LOCKD_*. Either of the
// serviceFlags on the command line overrides the variables of both. The variables of the tlsFlags
// and fleetFlags are ignored with --backend.
func setFromVariables(flags *pflag.FlagSet) error {
	var wrong []error
	typed := slices.ContainsFunc(serviceFlags, flags.Changed)
	flags.VisitAll(func(f *pflag.Flag) {
		text := os.Getenv(Variable(f.Name))
		if f.Changed || text == "" || f.Name == "help" || f.Name == "version" || f.Annotations[TypedOnly] != nil ||
			typed && slices.Contains(serviceFlags, f.Name) ||
			flags.Changed("backend") && slices.Contains(slices.Concat(tlsFlags, fleetFlags), f.Name) {
			return
		}
		wrong = append(wrong, ValueError(Variable(f.Name), flags.Set(f.Name, text)))
	})
	return errors.Join(wrong...)
}

// Inherit returns an environment in which another lockd process, or lockapi.Open(""), uses this
// service: environment with the variables for the connection flags that were given. File names
// become absolute, because that process might run in another directory. A fleet's key is passed
// on as it was given: a key from a file never enters the environment.
//
// Settings from the default configuration file are not passed on. As variables, they would take
// precedence over a file that the other process names with --config.
func (s *Service) Inherit(environment []string) []string {
	without := func(flag string) {
		prefix := Variable(flag) + "="
		environment = slices.DeleteFunc(environment, func(v string) bool { return strings.HasPrefix(v, prefix) })
	}
	set := func(flag, value string) {
		without(flag)
		environment = append(environment, Variable(flag)+"="+value)
	}
	environment = slices.Clone(environment)
	switch {
	case s.flags.Changed("backend"):
		without("endpoints")
		set("backend", s.backend)
	case s.flags.Changed("endpoints"):
		without("backend")
		set("endpoints", strings.Join(s.endpoints, ","))
	}
	for _, flag := range slices.Concat(tlsFlags, fleetFlags, []string{"auth-token-file", endpointsOnlyFlag, configFlag}) {
		f := s.flags.Lookup(flag)
		switch value := f.Value.String(); {
		case !f.Changed:
		case flag == "fleet-name", flag == endpointsOnlyFlag:
			set(flag, value)
		default:
			set(flag, absolute(value))
		}
	}
	for _, key := range []string{"fleet-key", "fleet-other-key"} {
		if s.flags.Lookup(key+"-file").Value.String() != "" {
			without(key) // the file has overridden it
		} else if value := os.Getenv(Variable(key)); value != "" {
			set(key, value)
		}
	}
	if file := os.Getenv(Variable(configFlag)); file != "" && !s.flags.Changed(configFlag) {
		set(configFlag, absolute(file))
	}
	return environment
}

// absolute returns a file's absolute name, or the given one if the working directory is unknown.
func absolute(file string) string {
	if name, err := filepath.Abs(file); err == nil {
		return name
	}
	return file
}
