package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// probeTimeout is shorter than container engines' default health check timeout.
const probeTimeout = 5 * time.Second

// probe returns an error unless the local node with the same flags is ready. It exists because the
// container image has no shell or curl, and only the node's own settings have its address and
// certificates.
func (f *serveFlags) probe(ctx context.Context, out io.Writer) (err error) {
	if _, _, err := splitListen(f.config.Listen); err != nil {
		return err
	}
	f.config.Logger = slog.New(slog.DiscardHandler)
	if err := f.openCredentials(); err != nil {
		return err
	}
	if f.fleet.Given() {
		if f.config.Credentials, err = f.fleetKeys.Node(f.config.ID); err != nil {
			return cli.Usagef("%w", err)
		}
	}
	// Verify the advertised name, but dial the listen address. The node can be ready even if it is
	// unreachable from outside.
	node := f.advertised()
	listen, err := net.ResolveTCPAddr("tcp", f.config.Listen) // as the node has, and before the timeout
	if err != nil {
		return cli.Error(cli.ExitUnavailable, err)
	}
	transport := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, listen.String())
	}}
	defer transport.CloseIdleConnections()
	scheme := "http"
	if own := f.config.Credentials; own != nil {
		defer own.Close()
		host, _, _ := net.SplitHostPort(node) // openCredentials has split it, too
		scheme, transport.TLSClientConfig = "https", own.Call(host)
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+node+"/readyz", nil)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return cli.Error(cli.ExitUnavailable, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	if err != nil {
		return cli.Error(cli.ExitUnavailable, err)
	}
	if response.StatusCode != http.StatusOK {
		return cli.Error(cli.ExitUnavailable, errors.New(strings.TrimSpace(string(text))))
	}
	_, err = fmt.Fprintf(out, "%s", text)
	return err
}
