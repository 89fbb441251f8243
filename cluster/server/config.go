package server

import (
	"fmt"
	"io"
	"net"
	"strings"

	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/host"
)

// Config configures a server. Only Node is required.
type Config struct {
	// Node configures the node. Its address, Credentials and Logger also apply to every protocol.
	Node cluster.Config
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
	// PublicHandler lets every client of [Server.Handler] read the node's state, even if the node
	// has TLS. That includes lock names, holders and stored values. PolicyFile must be empty.
	PublicHandler bool

	// PolicyFile is the path of the YAML policy that authorizes clients of every protocol. It is
	// reloaded when it changes. If it is empty, there is no policy: see the package comment.
	PolicyFile string
	// AuditFile, if not empty, is the file to which denied requests and operator actions are
	// appended, as JSON lines. It is reopened after it has been rotated.
	AuditFile string
	// AuditWriter, if not nil, receives those lines instead. AuditFile must then be empty.
	AuditWriter io.Writer
}

// A Protocol is a [github.com/lockd-io/lockd/transport/resp.Protocol] or a
// [github.com/lockd-io/lockd/transport/etcd.Protocol].
type Protocol interface {
	// Start adds the protocol to a server. Open calls it once. On error, nothing is left running.
	// Its types are not stable, so another implementation can break in a minor release.
	Start(*transport.Port, *host.Host) (host.Extension, error)
}

// validate returns a *cluster.ConfigError that lists the invalid fields, or nil. It leaves Node to
// cluster.Open, which knows the port's address.
func (c *Config) validate() error {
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
	listed := make(map[string]bool)
	for _, p := range c.Protocols {
		name := strings.TrimPrefix(fmt.Sprintf("%T", p), "*")
		refuse(p == nil, "Protocols", "contains nil")
		refuse(listed[name], "Protocols", "contains "+name+" twice")
		listed[name] = true
	}
	if wrong == nil {
		return nil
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
