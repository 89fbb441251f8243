package cli

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// configFlag names the client configuration file.
const configFlag = "config"

// endpointsOnlyFlag restricts a client to its endpoints.
const endpointsOnlyFlag = "endpoints-only"

// A configFile is the value of a client command's --config. It also leads from a command's flags to
// its Service.
type configFile struct {
	path     string
	service  *Service
	resolved clientconfig.Config
}

func (f *configFile) Set(path string) error { f.path = path; return nil }
func (f *configFile) String() string        { return f.path }
func (f *configFile) Type() string          { return "string" }

// configFileOf returns the value of --config, or nil if the command is not a client.
func configFileOf(flags *pflag.FlagSet) *configFile {
	if f := flags.Lookup(configFlag); f != nil {
		file, _ := f.Value.(*configFile)
		return file
	}
	return nil
}

// Configure fills in the flags that are not on the command line from LOCKD_* variables. For a
// client command, it then takes the missing connection settings from the client configuration file.
// These do not count as changed flags.
func Configure(flags *pflag.FlagSet) (err error) {
	file := configFileOf(flags)
	typedAuthToken := flags.Changed("auth-token-file") // a variable also serves other commands, and yields
	typedEndpointsOnly := flags.Changed(endpointsOnlyFlag)
	if err := setFromVariables(flags); err != nil || file == nil {
		return err
	}
	s := file.service
	given := clientconfig.Settings{
		Backend: s.backend, CA: s.tls.CA, Cert: s.tls.Cert, Key: s.tls.Key, AuthTokenFile: s.authTokenFile,
		Fleet: s.fleet,
	}
	if flags.Changed("endpoints") {
		given.Endpoints = s.endpoints
	}
	if flags.Changed(endpointsOnlyFlag) {
		given.EndpointsOnly = new(s.endpointsOnly)
	}
	if flags.Changed("endpoints") && len(s.endpoints) == 0 {
		return nil // Check rejects it; a variable with only a comma must not select the file's service
	}
	if file.resolved, err = clientconfig.Resolve(given, file.path); err != nil {
		return Usagef("%w", err)
	}
	c := &file.resolved
	s.endpoints = c.Endpoints
	s.endpointsOnly = c.IsEndpointsOnly()
	s.backend = c.Backend
	s.authTokenFile = c.AuthTokenFile
	s.tls = certs.Files{CA: c.CA, Cert: c.Cert, Key: c.Key}
	if typedAuthToken && c.AuthTokenFile != "" && c.Backend != "" && !c.URLTakes("auth-token-file") {
		return noEffect("auth-token-file")
	}
	if typedEndpointsOnly && c.Backend != "" && !c.URLTakes(endpointsOnlyFlag) {
		return noEffect(endpointsOnlyFlag)
	}
	if c.Backend == "" {
		// The key is read only once, because its file can be a pipe.
		if s.fleetClient, err = c.Fleet.Client(); err != nil {
			return Usagef("%w", err)
		}
	}
	return nil
}

// noEffect rejects a flag that only a cluster's URL could take.
func noEffect(flag string) error {
	return Usagef("--%s has no effect: it needs --endpoints, or a %s:// URL without %[1]s=", flag, remote.Scheme)
}

// WithSource adds where the connection settings came from, if err says that no node was reachable.
func WithSource(flags *pflag.FlagSet, err error) error {
	if unreached, is := errors.AsType[*remote.UnreachedError](err); !is || !unreached.Failed() {
		return err
	}
	if file := configFileOf(flags); file != nil && file.resolved.Source() != "" {
		return fmt.Errorf("%w. %s", err, file.resolved.Source())
	}
	return err
}

// WithSource is the function of that name, for an error that a command prints while it runs.
func (s *Service) WithSource(err error) error { return WithSource(s.flags, err) }

// NoLog returns the logger for a command's lockapi.Client. Commands report outages in their own
// words, and not through slog.Default.
func NoLog() *slog.Logger { return slog.New(slog.DiscardHandler) }
