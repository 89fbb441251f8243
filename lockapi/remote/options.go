package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/certs"
)

// Scheme is the scheme of this backend's URLs.
const Scheme = "lockd"

// Options configures a Backend. The zero value works.
type Options struct {
	// Spread connects to any node, not only to the leader, so that many clients share the
	// work among the nodes. Commands then take one more hop.
	Spread bool
	// TokenFile is a file with the bearer token by which the cluster knows the client ("lockd token" makes one).
	// It is read for each new connection, and when a node refuses something: then a new token is tried, on a new
	// connection. The token is never sent unencrypted to another machine.
	TokenFile string
	// Logger logs when the connection to a node is made or lost. nil logs nothing. It may block:
	// see lockapi.Options.
	Logger *slog.Logger
	// TLS names the files with the authority that has signed the nodes' certificates, and with this
	// client's certificate and its key, if it has one. They are read again when they change. If none
	// is given, connections are not encrypted, and nodes with TLS refuse them.
	TLS certs.Files
	// Dial connects to HOST:PORT, where HOST may be a name. nil is TCP; then all addresses of
	// a name are tried.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	// lookup resolves a host name. nil leaves that to Dial.
	lookup func(ctx context.Context, host string) ([]string, error)
	// raceWait is how long a race goes on after the first node has answered; 0 means the constant of that name.
	raceWait time.Duration
	// helloTimeout is how long a node may take to send its first frame; 0 means the constant of that name.
	helloTimeout time.Duration
	// credentials are what the files of TLS have; nil without TLS.
	credentials *certs.Credentials
}

func openURL(_ context.Context, u *url.URL) (backend.Backend, error) {
	endpoints, o, err := ParseURL(u)
	if err != nil {
		return nil, err
	}
	return Open(endpoints, o)
}

// ParseURL returns what lockd://HOST:PORT,HOST:PORT?spread=1&ca=FILE&cert=FILE&key=FILE&token-file=FILE says. The error is ErrInvalid.
func ParseURL(u *url.URL) (endpoints []string, o Options, err error) {
	for key, values := range u.Query() {
		value := values[len(values)-1]
		switch {
		case key == "spread" && (value == "" || value == "1" || value == "true"):
			o.Spread = true
		case key == "spread" && (value == "0" || value == "false"):
		case key == "ca":
			o.TLS.CA = value
		case key == "cert":
			o.TLS.Cert = value
		case key == "key":
			o.TLS.Key = value
		case key == "token-file":
			o.TokenFile = value
		default:
			return nil, Options{}, fmt.Errorf("%w: unknown option %s=%s in the URL", backend.ErrInvalid, key, value)
		}
	}
	if u.User != nil || u.Path != "" && u.Path != "/" {
		return nil, Options{}, fmt.Errorf("%w: the URL must be lockd://HOST:PORT,HOST:PORT, without a user or a path", backend.ErrInvalid)
	}
	return strings.Split(u.Host, ","), o, nil
}

// prepare checks the endpoints and what the options name, and reads the files of TLS. The error is ErrInvalid.
func (o *Options) prepare(endpoints []string) error {
	if err := checkEndpoints(endpoints); err != nil {
		return err
	}
	if err := o.checkToken(endpoints); err != nil {
		return err
	}
	o.Logger = logqueue.New(o.Logger)
	if o.TLS.Given() {
		var err error
		if o.credentials, err = certs.OpenClient(o.Logger, o.TLS); err != nil {
			return fmt.Errorf("%w: TLS: %w", backend.ErrInvalid, err)
		}
	}
	return nil
}

// dialClear connects to an address, and returns an error if the token would be sent unencrypted to another machine.
func (o *Options) dialClear(ctx context.Context, address string) (net.Conn, error) {
	c, err := o.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if to, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		if err := o.checkClear(to.IP); err != nil {
			_ = c.Close()
			return nil, err
		}
	}
	return c, nil
}

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", address)
}

// checkEndpoints returns everything that is wrong with the endpoints as one error.
func checkEndpoints(endpoints []string) error {
	var wrong []error
	if len(endpoints) == 0 {
		wrong = append(wrong, errors.New("no endpoint was given"))
	}
	if len(endpoints) > endpointsMax {
		wrong = append(wrong, fmt.Errorf("%d endpoints, at most %d", len(endpoints), endpointsMax))
	}
	for _, e := range endpoints {
		if host, port, err := net.SplitHostPort(e); err != nil || host == "" || port == "" {
			wrong = append(wrong, fmt.Errorf("endpoint %q is not HOST:PORT", e))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %w", backend.ErrInvalid, errors.Join(wrong...))
}
