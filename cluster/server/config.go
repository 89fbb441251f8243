package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/host"
)

// Config configures a server. Only Node is required. Printing or logging a Config does not reveal
// its keys. Relative paths are resolved once, in Open.
type Config struct {
	// Node configures the node. Its address, Credentials and Logger also apply to every protocol.
	Node cluster.Config
	// Client configures [Server.Client]. Its Logger defaults to Node.Logger. With Node.Voters,
	// Node.BootstrapWait defaults to at least its TTL.
	Client lockapi.Options

	// Key encrypts and authenticates all traffic, so that Node needs no ClusterKey, and must have
	// no Credentials. It is at least 32 random bytes, as from "openssl rand -base64 32". Commands
	// and clients take it as LOCKD_FLEET_KEY. Any process that has it can act as any node or
	// client, even under a policy.
	Key []byte
	// OtherKeys are trusted too, so that the key can be replaced in three rolling restarts: see
	// [github.com/lockd-io/lockd/lockapi/certs.Fleet]. They require Key.
	OtherKeys [][]byte
	// Name separates clusters that might have the same Key, which it requires.
	Name string
	// Insecure allows an address other than loopback without TLS. Traffic is then unencrypted, and
	// without a policy, every host that reaches the port can release any lock.
	Insecure bool

	// Protocols lists what the port serves in addition to gRPC and HTTP, each at most once.
	Protocols []Protocol
	// RegisterGRPC, if not nil, adds the program's own services to the node's port. Their calls
	// share its TLS and quotas, but no policy applies: they must authorize their clients
	// themselves.
	RegisterGRPC func(grpc.ServiceRegistrar)
	// Hosts lists the host names, without ports, that browsers can use in addition to IP addresses,
	// localhost, names without a dot, and the names in the node's addresses and certificate. "*"
	// allows every name, which lets any web page read this node through the browser of a visitor
	// who can reach it.
	Hosts []string
	// ExternalURLs lists the URLs at which browsers reach this node through a proxy or load
	// balancer, such as https://locks.example.com. Their host names are added to Hosts, and pages
	// from their origins can make changes.
	ExternalURLs []string
	// PublicHandler lets every client of [Server.Handler] read the metrics, the dashboard, and all
	// locks, values and jobs. PolicyFile must be empty: a policy can grant that right itself.
	PublicHandler bool

	// PolicyFile is the path of the YAML policy that authorizes clients of every protocol. It is
	// reloaded when it changes. If it is empty, there is no policy: see the package comment.
	PolicyFile string
	// AuditFile, if not empty, is the file to which denied requests and operator actions are
	// appended, as JSON lines. It is reopened after it has been rotated.
	AuditFile string
	// AuditWriter, if not nil, receives those lines instead. AuditFile must then be empty.
	// Without either, Node.Logger or slog.Default gets the records, at level Info.
	AuditWriter io.Writer
}

// Format implements fmt.Formatter. It omits the keys, and Protocols, which can have a password.
func (c Config) Format(s fmt.State, verb rune) {
	type withoutSecrets Config // and without this method
	c.Key, c.OtherKeys = nil, nil
	c.Protocols = nil
	fmt.Fprintf(s, fmt.FormatString(s, verb)+" (keys and protocols omitted)", withoutSecrets(c))
}

// A Protocol is a [github.com/lockd-io/lockd/transport/resp.Protocol], a
// [github.com/lockd-io/lockd/transport/etcd.Protocol] or a
// [github.com/lockd-io/lockd/transport/mirror.Protocol].
type Protocol interface {
	// Start adds the protocol to a server. Open calls it once. On error, nothing is left running.
	// Its types are not stable, so another implementation can break in a minor release.
	Start(*transport.Port, *host.Host) (host.Extension, error)
}

// A validator is a protocol with fields that can be invalid.
type validator interface{ Validate() error }

// Validate returns a *cluster.ConfigError for invalid fields, or nil. It opens nothing, so Open can
// still reject a file, Client, or an address that needs TLS.
func (c Config) Validate() error {
	if err := c.prepare(); err != nil {
		return err
	}
	return c.Node.Validate()
}

// prepare checks the server's own fields, and applies Key and Client.TTL to Node. The error is a
// *cluster.ConfigError.
func (c *Config) prepare() error {
	var wrong []cluster.FieldError
	refuse := func(bad bool, field, problem string) {
		if bad {
			wrong = append(wrong, cluster.FieldError{Field: field, Problem: problem})
		}
	}
	refuse(c.Node.Wiring.Port == nil && c.Node.Listen == "", "Listen", "required")
	refuse(c.PublicHandler && c.PolicyFile != "", "PublicHandler", "cannot be used with PolicyFile")
	refuse(c.AuditFile != "" && c.AuditWriter != nil, "AuditWriter", "cannot be used with AuditFile")
	refuse(c.AuditFile == auditToWriter, "AuditFile", "not a file: set AuditWriter instead")
	if len(c.Key) > 0 || len(c.OtherKeys) > 0 || c.Name != "" {
		err := c.keys().Validate()
		refuse(err != nil, "Key", fmt.Sprint(err))
		refuse(c.Node.Credentials != nil, "Credentials", "cannot be used with Key")
		refuse(c.Insecure, "Insecure", "cannot be used with Key")
	}
	listed := make(map[string]bool)
	for _, p := range c.Protocols {
		name := strings.TrimPrefix(fmt.Sprintf("%T", p), "*")
		refuse(p == nil, "Protocols", "contains nil")
		refuse(listed[name], "Protocols", "contains "+name+" twice")
		listed[name] = true
		if v, ok := p.(validator); ok {
			err := v.Validate()
			refuse(err != nil, "Protocols", fmt.Sprint(name, ": ", err))
		}
	}
	if ttl := c.Client.TTL; c.Node.Voters > 0 && c.Node.BootstrapWait == 0 && ttl > lockapi.DefaultTTL {
		c.Node.BootstrapWait = min(ttl, time.Duration(api.TTLMax)) // checkClient rejects a longer one
	}
	if wrong == nil {
		return c.useKey()
	}
	return &cluster.ConfigError{Fields: wrong}
}

// auditToWriter is the path with which access.OpenAudit uses its writer.
const auditToWriter = "-"

// fieldError reports that the value of a field of Config cannot be used.
func fieldError(field string, err error) error {
	return &cluster.ConfigError{Fields: []cluster.FieldError{{Field: field, Problem: err.Error()}}}
}

// hosts returns the Host headers that browsers may use: the names in the node's addresses and
// in its certificate, such as a load balancer's. DNS rebinding cannot produce these.
func hosts(c cluster.Config, port *transport.Port) []string {
	var names []string
	for _, address := range []string{c.Advertise, c.Listen} {
		if name, _, err := net.SplitHostPort(address); err == nil && name != "" && net.ParseIP(name) == nil {
			names = append(names, name)
		}
	}
	if own := port.Credentials(); own != nil {
		for _, name := range own.Certificate().Leaf.DNSNames {
			if !strings.Contains(name, "*") {
				names = append(names, name)
			}
		}
	}
	return names
}

// isExposed reports whether other hosts can reach the port without TLS.
func isExposed(port *transport.Port) bool {
	address, isTCP := port.Addr().(*net.TCPAddr)
	return isTCP && !address.IP.IsLoopback() && port.Credentials() == nil
}
