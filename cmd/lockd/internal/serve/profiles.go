package serve

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// profileHeaderTimeout can be short, because clients are on this host.
const profileHeaderTimeout = 5 * time.Second

// checkProfileAddress requires loopback, because profiles reveal names and slow the process down.
func checkProfileAddress(address string) error {
	if _, _, err := net.SplitHostPort(address); address != "" && (err != nil || !onLoopback(address)) {
		return cli.Usagef("--pprof %s: must be HOST:PORT on loopback", address)
	}
	return nil
}

// serveProfiles serves /debug/pprof/ on its own address, unless that is "".
func serveProfiles(address string, logger *slog.Logger) (stop func(), err error) {
	if address == "" {
		return func() {}, nil
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, cli.Usagef("--pprof: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: profileHeaderTimeout}
	go func() { _ = server.Serve(l) }() // it ends with stop
	logger.Info("serving profiles", "url", "http://"+l.Addr().String()+"/debug/pprof/")
	return func() { _ = server.Close() }, nil
}
