package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/cli"
)

// probeTimeout is less than the time that engines of containers give a health check by default.
const probeTimeout = 5 * time.Second

// probe asks the node that runs on this machine with the same flags whether it is ready, and returns an error if not. It reads no more
// than that takes: an image without a shell and curl has no other way to ask, and only the node's own settings say where, and with which
// certificates.
func (f *serveFlags) probe(ctx context.Context, out io.Writer) error {
	if _, _, err := splitListen(f.config.Listen); err != nil {
		return err
	}
	f.config.Logger = slog.New(slog.DiscardHandler)
	if err := f.openCredentials(); err != nil {
		return err
	}
	// By the name in the certificate, but at the address on which it listens: others may be unable to reach it, and it is ready nevertheless.
	node := cmp.Or(f.config.Advertise, f.config.Listen)
	transport := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, f.config.Listen)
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
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return cli.Error(cli.ExitUnavailable, err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, 1<<10))
	if err != nil {
		return cli.Error(cli.ExitUnavailable, err)
	}
	if answer.StatusCode != http.StatusOK {
		return cli.Error(cli.ExitUnavailable, errors.New(strings.TrimSpace(string(text))))
	}
	_, err = fmt.Fprintf(out, "%s", text)
	return err
}
