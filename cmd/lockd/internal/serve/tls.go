package serve

import (
	"fmt"
	"log/slog"
	"net"
	"os"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/lockapi/certs"
)

func (f *serveFlags) addTLS(flags *pflag.FlagSet) {
	flags.StringVar(&f.tls.CA, "tls-ca", "", "`FILE` with the CA certificates for nodes and clients")
	flags.StringVar(&f.tls.Cert, "tls-cert", "", "`FILE` with this node's TLS certificate")
	flags.StringVar(&f.tls.Key, "tls-key", "", "`FILE` with this node's TLS key")
	cli.AddFleetFlags(flags, &f.fleet)
	flags.BoolVar(&f.insecure, "insecure", false, "allow addresses other than loopback without TLS")
}

// hasTLS reports whether the node has certificate files or a fleet's key.
func (f *serveFlags) hasTLS() bool { return f.tls.Given() || f.fleet.Given() }

// openCredentials reads a fleet's keys. Otherwise it loads the TLS certificate, if there is one,
// and checks that it is valid for this node and its advertised address.
func (f *serveFlags) openCredentials() error {
	if !f.hasTLS() {
		return nil
	}
	if f.insecure {
		f.config.Logger.Warn("--insecure has no effect with --tls-cert or a fleet key: every connection needs TLS")
	}
	if f.fleet.Given() {
		return f.readFleetKeys()
	}
	address := f.advertised()
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return cli.Usagef("%s: not HOST:PORT", address)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "" // cluster.Open reports the missing --advertise
	}
	warnReadable(f.tls.Key, f.config.Logger)
	f.config.Credentials, err = certs.OpenNode(f.config.Logger, f.tls, f.config.ID, host)
	if err != nil {
		return cli.Usagef("--tls-ca, --tls-cert, --tls-key: %w", err)
	}
	return nil
}

// checkOffLoopback returns an error if the node is reachable from other hosts but unprotected.
func (f *serveFlags) checkOffLoopback() error {
	if f.fleet.Given() {
		return nil
	}
	for _, address := range []string{f.config.Listen, f.config.Advertise} {
		if address == "" || onLoopback(address) {
			continue
		}
		if !f.tls.Given() && !f.insecure {
			return cli.Usagef("%s is not on loopback, and traffic would be unencrypted. Use --tls-ca, --tls-cert and --tls-key "+
				"(see lockd cert --help), --fleet-key-file, or --insecure to accept that", address)
		}
		if f.clusterKeyFile == "" {
			return cli.Usagef("%s is not on loopback: --cluster-key-file is required, so that only your nodes can join", address)
		}
	}
	return nil
}

// onLoopback reports whether only this host can reach an address. It returns true for an invalid
// address, which is rejected later.
func onLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil || host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// warnReadable logs a warning if other users can read a file with a secret.
func warnReadable(path string, logger *slog.Logger) {
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o007 != 0 {
		logger.Warn("other users on this host can read the key: run chmod 600 on the file", "file", path)
	}
}

// readKey reads a key and trims surrounding white space.
func readKey(path string, logger *slog.Logger) ([]byte, error) {
	warnReadable(path, logger)
	key, err := setting.ReadKey("the file", path)
	if err != nil {
		return nil, err
	}
	if len(key) == 0 {
		return nil, fmt.Errorf("%s is empty", path)
	}
	return key, nil
}
