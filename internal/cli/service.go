// Package cli is what the commands of lockd have in common: the flags that say which lock service to use, exit codes and the errors that
// have them, signals, and what a person sees at a terminal.
//
// An error without an exit code is one of the command line. So the work of a command ends with WithExitCode, or Service.Use does that.
package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/etcd" // for --backend etcd://
	"github.com/lockd-io/lockd/lockapi/local"
	_ "github.com/lockd-io/lockd/lockapi/redis" // for --backend redis://
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/certs"
)

const (
	// EndpointDefault is the default of --endpoints, and the first node of lockd dev.
	EndpointDefault = "127.0.0.1:7600"
	// localScheme is the scheme of directories that the processes of one machine share.
	localScheme = "local"
	// readTimeout is for commands that only read. It is longer than an election.
	readTimeout = 10 * time.Second
	// refusedTimeout is how long all endpoints may refuse connections. A node that is
	// being restarted listens again sooner.
	refusedTimeout = 2 * time.Second
)

// userOfURL finds the user and the password in a URL.
var userOfURL = regexp.MustCompile("^([^/?#]*//)[^/?#]*@")

// A Service is the lock service that the flags of a client name.
type Service struct {
	endpoints []string
	tls       certs.Files    // of the cluster at the endpoints
	backend   string         // a URL; "" is a cluster at the endpoints
	tokenFile string         // for a cluster
	flags     *pflag.FlagSet // the command's
}

// AddFlags adds the flags that say which lock service to use.
func (s *Service) AddFlags(command *cobra.Command) {
	s.flags = command.Flags()
	s.flags.StringSliceVar(&s.endpoints, "endpoints", []string{EndpointDefault}, "connect to nodes at `HOST:PORT,...`; one that answers is enough")
	s.flags.StringVar(&s.backend, "backend", "", "use the lock service at `URL`, not a cluster at --endpoints: local:///DIRECTORY is for the processes of this machine, without a server; redis://HOST:PORT/DB is a Redis server, etcd://HOST:PORT,... are etcd servers")
	s.flags.StringVar(&s.tls.CA, "ca", "", "use TLS: `FILE` with the authority that has signed the nodes' certificates")
	s.flags.StringVar(&s.tls.Cert, "cert", "", "use TLS: `FILE` with this client's certificate, if the nodes want one")
	s.flags.StringVar(&s.tls.Key, "key", "", "use TLS: `FILE` with the key of --cert")
	s.flags.StringVar(&s.tokenFile, "token-file", "", "the cluster knows this client by the token in `FILE`, which lockd token makes")
	_ = command.RegisterFlagCompletionFunc("backend", completeBackend) // there is such a flag
}

// Check returns an error if the flags contradict each other, or an endpoint is wrong. It opens
// nothing.
func (s *Service) Check() error {
	if s.flags.Changed("endpoints") && s.flags.Changed("backend") {
		return Usagef("give either --endpoints or --backend, not both (LOCKD_ENDPOINTS and LOCKD_BACKEND give them, too)")
	}
	if s.backend != "" {
		if slices.ContainsFunc(tlsFlags, s.flags.Changed) {
			return Usagef("--ca, --cert and --key are for --endpoints. In a URL, write %s://HOST:PORT?ca=FILE&cert=FILE&key=FILE", remote.Scheme)
		}
		return nil
	}
	if s.flags.Changed("backend") {
		return Usagef("--backend is empty: is a variable not set?")
	}
	for _, e := range s.endpoints {
		if strings.Contains(e, "://") {
			return Usagef("--endpoints %s: that is a URL, for --backend", userOfURL.ReplaceAllString(e, "$1"))
		}
	}
	b, err := s.dial(s.endpoints) // it does not connect
	if err != nil {
		return err
	}
	return b.Close()
}

// Open opens the lock service, and does not wait for an answer. Each call opens another backend,
// which the caller closes. A cluster is used through the endpoints at, if there are any, and else through all.
func (s *Service) Open(ctx context.Context, at ...string) (backend.Backend, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	if s.backend == "" {
		if at == nil {
			at = s.endpoints
		}
		return s.dial(at)
	}
	b, err := backend.Open(ctx, s.url())
	switch {
	case errors.Is(err, lockapi.ErrInvalid), errors.Is(err, lockapi.ErrUnsupported):
		return nil, Usagef("--backend: %w", err)
	case err != nil:
		return nil, WithExitCode(fmt.Errorf("--backend: %w", err))
	}
	return b, nil
}

// url is --backend, with the token if it is a cluster.
func (s *Service) url() string {
	if s.tokenFile == "" || !strings.HasPrefix(s.backend, remote.Scheme+"://") || strings.Contains(s.backend, "token-file=") {
		return s.backend
	}
	separator := "?"
	if strings.Contains(s.backend, "?") {
		separator = "&"
	}
	return s.backend + separator + "token-file=" + url.QueryEscape(s.tokenFile)
}

// dial opens a cluster. It does not connect yet.
func (s *Service) dial(endpoints []string) (backend.Backend, error) {
	b, err := remote.Open(endpoints, remote.Options{TLS: s.tls, TokenFile: s.tokenFile})
	if err != nil {
		return nil, Usagef("%w", err) // a nil interface, not a nil *remote.Backend
	}
	return b, nil
}

// Web returns what asks the nodes of the cluster by HTTP.
func (s *Service) Web() (*remote.Web, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	endpoints, o := s.endpoints, remote.Options{TLS: s.tls, TokenFile: s.tokenFile}
	if s.backend != "" {
		u, err := url.Parse(s.url())
		if err != nil || u.Scheme != remote.Scheme {
			return nil, Usagef("%s has no nodes: only a cluster has (lockd://HOST:PORT,...). For its locks, use lockd ls", s)
		}
		if endpoints, o, err = remote.ParseURL(u); err != nil {
			return nil, Usagef("--backend: %w", err)
		}
	}
	web, err := remote.OpenWeb(endpoints, o)
	if err != nil {
		return nil, Usagef("%w", err)
	}
	return web, nil
}

// checkExists does what Check does, and returns an error if the service is a directory that no process
// has used for locks: Open would make files there, and a command that only reads must not.
func (s *Service) checkExists() error {
	if err := s.Check(); err != nil {
		return err
	}
	u, err := url.Parse(s.backend)
	if err != nil || u.Scheme != localScheme || u.Host != "" || u.Path == "" {
		return nil // Open says what is wrong, if anything
	}
	if !local.Used(u.Path) {
		return Error(ExitUnavailable, fmt.Errorf("--backend %s: no process has used that directory for locks: is the path right?", s))
	}
	return nil
}

// Read runs f with a backend, once that can be reached, for at most ten seconds. It makes no directory.
func (s *Service) Read(ctx context.Context, f func(context.Context, backend.Backend) error) error {
	if err := s.checkExists(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return s.Use(ctx, f)
}

// CheckReachable checks that the service can be reached.
func (s *Service) CheckReachable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return s.Use(ctx, func(context.Context, backend.Backend) error { return nil })
}

// Use runs f with a backend, once that can be reached. The error has an exit code.
func (s *Service) Use(ctx context.Context, f func(context.Context, backend.Backend) error) error {
	b, err := s.Open(ctx)
	if err != nil {
		return err
	}
	defer b.Close()
	if err := reach(ctx, b); err != nil {
		return err
	}
	return WithExitCode(f(ctx, b))
}

// reach returns an error if all endpoints refuse connections for refusedTimeout. Only a cluster
// has endpoints.
func reach(ctx context.Context, b backend.Backend) error {
	cluster, ok := b.(interface{ Reach(context.Context) error })
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, refusedTimeout)
	defer cancel()
	if unreached, is := errors.AsType[*remote.UnreachedError](cluster.Reach(ctx)); is && unreached.Refused() {
		return unreachedError(unreached)
	}
	return nil
}

// Endpoints returns those of the cluster, and nothing for another service.
func (s *Service) Endpoints() []string {
	if s.backend != "" {
		return nil
	}
	return s.endpoints
}

// String is the URL of the service, for messages: without a user and a password.
func (s *Service) String() string {
	if s.backend == "" {
		return remote.Scheme + "://" + strings.Join(s.endpoints, ",")
	}
	return userOfURL.ReplaceAllString(s.backend, "$1")
}

// CheckTTL checks --ttl against the limits of sessions.
func CheckTTL(ttl time.Duration) error {
	if t := fsm.Duration(ttl); t < fsm.TTLMin || t > fsm.TTLMax {
		return Usagef("--ttl %v: %s", ttl, fsm.LimitTTL)
	}
	return nil
}
