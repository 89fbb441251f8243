// Package cli provides what the commands of lockd and lockd-jepsen share: the flags that select a
// lock service, exit codes, signal handling and terminal output.
//
// An error without an exit code is treated as a usage error, so a command must pass other errors
// through WithExitCode. Service.Use does that.
package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	// EndpointDefault is the default of --endpoints, and the first node of lockd dev.
	EndpointDefault = clientconfig.EndpointDefault
	// localScheme is the URL scheme for host-local locks.
	localScheme = "local"
	// readTimeout bounds read-only commands. It is longer than an election.
	readTimeout = 10 * time.Second
	// refusedTimeout is how long all endpoints may refuse connections. A restarting node listens
	// again within that time.
	refusedTimeout = 2 * time.Second
)

// A Service is the lock service that a command's flags select.
type Service struct {
	// NoExpiryWarning turns WatchCertificate off, as for a command that calls Expiring itself.
	NoExpiryWarning bool

	endpoints     []string
	endpointsOnly bool
	tls           certs.Files // for the endpoints
	backend       string      // a URL; "" means the cluster at the endpoints
	authTokenFile string      // for a cluster
	file          configFile
	flags         *pflag.FlagSet // the command's
	warn          func(string)   // prints each warning once, however many backends the command opens

	connectTimeout time.Duration // see AddConnectTimeout

	fleet       clientconfig.Fleet // instead of tls
	fleetClient *certs.Credentials // issued by Configure; nil without a fleet
}

// AddFlags adds the flags that select the lock service.
func (s *Service) AddFlags(command *cobra.Command) {
	s.flags = command.Flags()
	var warned sync.Map
	s.warn = func(warning string) {
		if _, again := warned.LoadOrStore(warning, true); !again {
			fmt.Fprintf(command.ErrOrStderr(), "lockd: warning: %s\n", warning)
		}
	}
	s.flags.StringSliceVar(&s.endpoints, "endpoints", []string{EndpointDefault},
		"connect to nodes at `HOST:PORT,...`; one reachable node is enough")
	s.flags.BoolVar(&s.endpointsOnly, endpointsOnlyFlag, false,
		"connect to no address that the nodes advertise, as behind a proxy or a tunnel")
	s.flags.StringVar(&s.backend, "backend", "", "use the lock service at `URL` instead of --endpoints: "+
		"local:///DIRECTORY (host-local, no server), redis://HOST:PORT/DB or etcd://HOST:PORT,...")
	s.flags.StringVar(&s.tls.CA, "ca", "", "use TLS, and verify the nodes with the CA certificate in `FILE`")
	s.flags.StringVar(&s.tls.Cert, "cert", "", "use TLS, with the client certificate in `FILE`")
	s.flags.StringVar(&s.tls.Key, "key", "", "read the private key for --cert from `FILE`")
	AddFleetFlags(s.flags, &s.fleet)
	s.flags.StringVar(&s.authTokenFile, "auth-token-file", "",
		"authenticate with the auth token in `FILE` (see lockd auth-token)")
	s.flags.Var(&s.file, configFlag, "read these settings from `FILE` "+
		"(default: ~/.config/lockd/client.json, then /etc/lockd/client.json)")
	s.flags.Lookup(configFlag).Annotations = map[string][]string{TypedOnly: {}} // clientconfig reads the variable
	s.file.service = s
	_ = command.RegisterFlagCompletionFunc("backend", completeBackend) // the flag exists
}

// Check returns an error if the flags conflict or an endpoint is invalid. It does not connect.
func (s *Service) Check() error {
	if s.flags.Changed("endpoints") && s.flags.Changed("backend") {
		return Usagef("%w", clientconfig.ErrTwoServices)
	}
	if s.backend != "" {
		if slices.ContainsFunc(tlsFlags, s.flags.Changed) {
			return Usagef("--ca, --cert and --key are for --endpoints. In a URL, write "+
				"%s://HOST:PORT?ca=FILE&cert=FILE&key=FILE", remote.Scheme)
		}
		if slices.ContainsFunc(fleetFlags, s.flags.Changed) {
			return Usagef("a fleet's key and name are for --endpoints, not for --backend")
		}
		return nil
	}
	for _, e := range s.endpoints {
		if strings.HasPrefix(e, "http://") || strings.HasPrefix(e, "https://") {
			return Usagef("--endpoints takes HOST:PORT, without http:// or https://")
		}
		if strings.Contains(e, "://") {
			return Usagef("--endpoints takes HOST:PORT: a URL belongs in --backend")
		}
	}
	if err := remote.Check(s.endpoints, s.options()); err != nil {
		return Usagef("%w", s.file.resolved.Blame(err))
	}
	return nil
}

func (s *Service) options() remote.Options {
	return remote.Options{
		TLS: s.tls, Credentials: s.fleetClient, AuthTokenFile: s.authTokenFile, EndpointsOnly: s.endpointsOnly,
	}
}

// Open opens the lock service without waiting for a response. Each call returns a new backend,
// which the caller must close. For a cluster, at overrides the endpoints, and the backend stays on
// such a node while it works, instead of moving to the leader. Open prints the backend's caveat.
func (s *Service) Open(ctx context.Context, at ...string) (backend.Backend, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	if s.backend == "" {
		return s.dial(at)
	}
	b, err := backend.Open(ctx, s.url())
	switch {
	case errors.Is(err, lockapi.ErrInvalid), errors.Is(err, lockapi.ErrUnsupported):
		return nil, Usagef("--backend: %w", err)
	case err != nil:
		return nil, WithExitCode(fmt.Errorf("--backend: %w", err))
	}
	if caveat := b.Capabilities().Caveat; caveat != "" {
		s.warn(caveat)
	}
	return b, nil
}

// url returns --backend, with the auth token file and --endpoints-only added for a cluster.
func (s *Service) url() string {
	given := clientconfig.Settings{Backend: s.backend, AuthTokenFile: s.authTokenFile, EndpointsOnly: &s.endpointsOnly}
	return given.URL()
}

// dial opens a cluster, at the given nodes or else at the endpoints. It connects in the background.
func (s *Service) dial(at []string) (backend.Backend, error) {
	o := s.options()
	o.Spread = at != nil
	if at == nil {
		at = s.endpoints
	}
	b, err := remote.Open(at, o)
	if err != nil {
		return nil, Usagef("%w", s.file.resolved.Blame(err)) // a nil interface, not a nil *remote.Backend
	}
	return b, nil
}

// IsCluster reports whether the flags select a lockd cluster.
func (s *Service) IsCluster() bool {
	return s.backend == "" || strings.HasPrefix(strings.ToLower(s.backend), remote.Scheme+":")
}

// Operator returns a client of the cluster's HTTP API, which the caller must close.
func (s *Service) Operator() (*operator.Client, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	endpoints, o := s.endpoints, s.options()
	if s.backend != "" {
		u, err := urlquery.Parse(s.url())
		if err != nil || !s.IsCluster() {
			return nil, Usagef("%s has no nodes: this command needs a cluster. To list its locks, use lockd ls", s)
		}
		if endpoints, o, err = remote.ParseURL(u); err != nil {
			return nil, Usagef("--backend: %w", err)
		}
	}
	nodes, err := operator.Open(endpoints, o)
	if err != nil {
		return nil, Usagef("%w", err)
	}
	return nodes, nil
}

// checkExists is like Check, but also fails for a directory that has never been used for locks.
// Open would create files there, which a read-only command must not do.
func (s *Service) checkExists() error {
	if err := s.Check(); err != nil {
		return err
	}
	u, err := urlquery.Parse(s.backend)
	if err != nil || u.Scheme != localScheme || u.Host != "" || u.Path == "" {
		return nil // Open will report any problem
	}
	if !local.Used(u.Path) {
		return Error(ExitUnavailable, fmt.Errorf("--backend %s: no process has used that directory for locks; check the path",
			s))
	}
	return nil
}

const (
	// ReadHelp is appended to the help of read-only commands.
	ReadHelp = `

Exits with 69 if no node responds within 10 s, or if every endpoint refuses
connections for 2 s.`
	// ReadLocalHelp follows ReadHelp if the command works without a cluster.
	ReadLocalHelp = ` With --backend local:///DIRECTORY, 69 means that the
directory has never been used for locks; this command does not create it.`
)

// Read runs f with a backend once it is reachable, for at most ten seconds. It does not create a
// directory.
func (s *Service) Read(ctx context.Context, f func(context.Context, backend.Backend) error) error {
	if err := s.checkExists(); err != nil {
		return err
	}
	return s.useBriefly(ctx, f)
}

// CheckReachable checks that the service is reachable.
func (s *Service) CheckReachable(ctx context.Context) error {
	return s.useBriefly(ctx, func(context.Context, backend.Backend) error { return nil })
}

// useBriefly is Use for at most readTimeout, not counting the wait for DNS.
func (s *Service) useBriefly(ctx context.Context, f func(context.Context, backend.Backend) error) error {
	deadline := time.Now().Add(readTimeout)
	opening, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	b, err := s.Open(opening)
	if err != nil {
		return err
	}
	ctx, cancel = context.WithDeadline(ctx, deadline.Add(awaitLookup(ctx, b)))
	defer cancel()
	return use(ctx, b, f)
}

// Use runs f with a backend once it is reachable. The error has an exit code.
func (s *Service) Use(ctx context.Context, f func(context.Context, backend.Backend) error) error {
	b, err := s.Open(ctx)
	if err != nil {
		return err
	}
	return use(ctx, b, f)
}

// use closes b.
func use(ctx context.Context, b backend.Backend, f func(context.Context, backend.Backend) error) error {
	defer b.Close()
	if err := reach(ctx, b); err != nil {
		return err
	}
	err := f(ctx, b)
	if d, ok := b.(backend.Diagnoser); ok && !errors.As(err, new(*exitError)) {
		err = backend.Explain(d, err)
	}
	return WithExitCode(err)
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

// Endpoints returns the cluster's endpoints, or nil if --backend is set.
func (s *Service) Endpoints() []string {
	if s.backend != "" {
		return nil
	}
	return s.endpoints
}

// UseEndpointsOnly makes later calls act as with --endpoints-only.
func (s *Service) UseEndpointsOnly() { s.endpointsOnly = true }

// AuthTokenFile returns the value of --auth-token-file.
func (s *Service) AuthTokenFile() string { return s.authTokenFile }

// UsesTLS reports whether connections to the endpoints use TLS.
func (s *Service) UsesTLS() bool { return s.tls.Given() || s.fleetClient != nil }

// String returns the service's URL without credentials or parameters, for messages.
func (s *Service) String() string {
	if s.backend == "" {
		return remote.Scheme + "://" + strings.Join(s.endpoints, ",")
	}
	return urlquery.Brief(s.backend)
}

// CheckTTL checks --ttl against the session limits.
func CheckTTL(ttl time.Duration) error {
	if t := api.Duration(ttl); t < api.TTLMin || t > api.TTLMax {
		return Usagef("--ttl %v: %s", ttl, api.LimitTTL)
	}
	return nil
}
