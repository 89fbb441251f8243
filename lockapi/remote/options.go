package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"time"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

// Scheme is the scheme of this backend's URLs.
const Scheme = "lockd"

// Options configures a Backend. The zero value works.
type Options struct {
	// Spread connects to any node rather than the leader, which spreads many clients across the
	// cluster. Commands then take one more hop.
	Spread bool
	// EndpointsOnly dials only the endpoints, as behind a proxy or a tunnel. Otherwise the backend
	// also dials the addresses that the cluster's members advertise.
	EndpointsOnly bool
	// Cluster is the ID of the only cluster to use, as "lockd status" shows it. A cluster that was
	// restored from its backup counts too. If it is empty, the first nodes to respond determine it.
	Cluster string
	// AuthTokenFile is a file containing the client's auth token; "lockd auth-token" creates one.
	// It is reread for each new connection and after a refusal, so that a rotated auth token is
	// picked up. The auth token is never sent unencrypted to another host, so without TLS the
	// backend dials only the endpoints.
	AuthTokenFile string
	// Logger logs connections being established and lost, and why no node responds. If it is nil,
	// only the backend's clients log that. It may block; see lockapi.Options.
	Logger *slog.Logger
	// TLS names the files with the CA that signed the nodes' certificates and, optionally, the
	// client's certificate and key. They are reloaded when they change. Without any, and without
	// Credentials, connections are unencrypted, and nodes that use TLS refuse them.
	TLS certs.Files
	// Credentials are an alternative to the TLS files, such as those from certs.Fleet.Client. The
	// caller retains ownership.
	Credentials *certs.Credentials
	// Dial connects to HOST:PORT, where HOST may be a name. If nil, TCP is used and all of a name's
	// addresses are tried.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	// source is a sentence for errors that says where the settings came from, or "".
	source string
	// lookup resolves a host name. If nil, Dial resolves it.
	lookup func(ctx context.Context, host string) ([]string, error)
	// clusterWait overrides the constant of the same name, unless it is 0.
	clusterWait time.Duration
}

func openURL(ctx context.Context, u *url.URL) (backend.Backend, error) {
	if u.Scheme == "" {
		return openConfigured(ctx)
	}
	endpoints, o, err := ParseURL(u)
	if err != nil {
		return nil, err
	}
	return Open(endpoints, o)
}

// ParseURL parses
// lockd://HOST:PORT,HOST:PORT?spread=1&ca=FILE&cert=FILE&key=FILE&auth-token-file=FILE, and
// cluster=ID and endpoints-only=1. The error is ErrInvalid.
func ParseURL(u *url.URL) (endpoints []string, o Options, err error) {
	if err := urlquery.Check(u); err != nil {
		return nil, Options{}, fmt.Errorf("%w: %w", backend.ErrInvalid, err)
	}
	for key, values := range u.Query() {
		value := values[0]
		isOn := value == "" || value == "1" || value == "true"
		isBool := isOn || value == "0" || value == "false"
		switch {
		case key == "spread" && isBool:
			o.Spread = isOn
		case key == "endpoints-only" && isBool:
			o.EndpointsOnly = isOn
		case key == "cluster" && value != "":
			o.Cluster = value
		case key == "ca":
			o.TLS.CA = value
		case key == "cert":
			o.TLS.Cert = value
		case key == "key":
			o.TLS.Key = value
		case key == "auth-token-file":
			o.AuthTokenFile = value
		default:
			return nil, Options{}, fmt.Errorf("%w: unknown option or value for %s in the URL", backend.ErrInvalid, key)
		}
	}
	if u.User != nil || u.Path != "" && u.Path != "/" {
		return nil, Options{}, fmt.Errorf("%w: the URL must be lockd://HOST:PORT,HOST:PORT, without a user or a path",
			backend.ErrInvalid)
	}
	return setting.List(u.Host), o, nil
}

// prepare validates the endpoints and options, and loads the TLS files into Credentials. The error
// is ErrInvalid.
func (o *Options) prepare(endpoints []string) error {
	if err := checkEndpoints(endpoints); err != nil {
		return err
	}
	if o.TLS.Given() && o.Credentials != nil {
		return fmt.Errorf("%w: set either TLS or Credentials, not both", backend.ErrInvalid)
	}
	if err := o.checkAuthToken(endpoints); err != nil {
		return err
	}
	o.Logger = logqueue.New(o.Logger)
	if o.TLS.Given() {
		var err error
		if o.Credentials, err = certs.OpenClient(o.Logger, o.TLS); err != nil {
			return fmt.Errorf("%w: TLS: %w", backend.ErrInvalid, err)
		}
	}
	return nil
}

// Check returns the error that Open would, without connecting to any node.
func Check(endpoints []string, o Options) error {
	if err := o.prepare(setting.Trim(endpoints)); err != nil {
		return err
	}
	o.closeFiles()
	return nil
}

// closeFiles stops watching the TLS files. It leaves the caller's Credentials open.
func (o *Options) closeFiles() {
	if o.TLS.Given() {
		o.Credentials.Close()
	}
}

// dialClear connects to an address. It fails if the auth token would be sent unencrypted to another
// host.
func (o *Options) dialClear(ctx context.Context, address string) (net.Conn, error) {
	if o.AuthTokenFile != "" && !o.encrypted() {
		return dial.Loopback(ctx, o.Dial, address)
	}
	return o.Dial(ctx, address)
}

// checkEndpoints returns an error that quotes no endpoint: an invalid one might be a secret.
func checkEndpoints(endpoints []string) error {
	err := setting.CheckEndpoints(endpoints)
	switch {
	case len(endpoints) == 0:
		err = errors.New("no endpoint was given")
	case len(endpoints) > endpointsMax:
		err = fmt.Errorf("%d endpoints, at most %d", len(endpoints), endpointsMax)
	case err == nil:
		return nil
	}
	return fmt.Errorf("%w: %w", backend.ErrInvalid, err)
}

// openConfigured opens the service that the lockd command would use without flags. That can be
// another backend: if the two resolved the configuration differently, both could hold one lock.
func openConfigured(ctx context.Context) (backend.Backend, error) {
	given, err := clientconfig.FromEnvironment()
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w: %w", backend.ErrInvalid, err)
	}
	c, err := clientconfig.Resolve(given, "")
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w: %w", backend.ErrInvalid, err)
	}
	if c.Backend != "" {
		return backend.Open(ctx, c.URL())
	}
	fleet, err := c.Fleet.Client()
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w: %w", backend.ErrInvalid, err)
	}
	b, err := Open(c.Endpoints, Options{
		TLS: certs.Files{CA: c.CA, Cert: c.Cert, Key: c.Key}, Credentials: fleet, AuthTokenFile: c.AuthTokenFile,
		EndpointsOnly: c.IsEndpointsOnly(), source: c.Source(),
	})
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w", c.Blame(err))
	}
	return b, nil
}
