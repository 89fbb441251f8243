package remote

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

// An UnreachedError reports that no node with a leader responds, and the most likely cause. It
// matches ErrUnavailable and, if the caller's context has ended, the context's error.
type UnreachedError struct {
	// Endpoints lists the endpoints passed to Open, in order, with the result of the last
	// connection attempt.
	Endpoints []EndpointError
	connected string // the address of a node that responds, which need not be an endpoint; or ""
	spareOf   string // if that node is a spare, its leader's address; or ""
	source    string // see Options.source
	newFleet  error  // why the client does not join its fleet's new cluster, or nil
	cause     error  // the context's error, or nil

	obstacle *obstacleError // of a node that responds, even if the client cannot use it; or nil
}

// An EndpointError is the result of the last connection attempt to an endpoint. Err is nil if the
// attempt succeeded, or was unnecessary because another node responds.
type EndpointError struct {
	Endpoint string // HOST:PORT
	Err      error
}

// Error implements error.
func (e *UnreachedError) Error() string {
	if e.cause == nil {
		return e.Diagnosis()
	}
	return e.cause.Error() + ": " + e.Diagnosis()
}

// Unwrap returns ErrUnavailable and the context's error, if any.
func (e *UnreachedError) Unwrap() []error {
	if e.cause == nil {
		return []error{backend.ErrUnavailable}
	}
	return []error{backend.ErrUnavailable, e.cause}
}

// Failed reports whether no node responds at all, not even one without a leader.
func (e *UnreachedError) Failed() bool {
	return e.all(func(err error) bool { return err != nil })
}

// Refused reports whether every endpoint refused the connection: the host is up, but nothing
// listens on the port or TLS is misconfigured.
func (e *UnreachedError) Refused() bool {
	return e.all(func(err error) bool {
		return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, new(*pki.Problem))
	})
}

func (e *UnreachedError) all(is func(error) bool) bool {
	for _, p := range e.Endpoints {
		if !is(p.Err) {
			return false
		}
	}
	return e.connected == ""
}

// Reach waits until the backend is connected to a node, even one without a leader. The error is an
// *UnreachedError if ctx ends first, a *ClustersError, or ErrClosed.
func (b *Backend) Reach(ctx context.Context) error {
	_, err := b.currentLink(ctx)
	return err
}

// unreachedError describes the endpoints. cause is the error of the caller's context, or nil.
func (b *Backend) unreachedError(cause error) error {
	e := &UnreachedError{Endpoints: b.book.failures(), source: b.options.source, cause: cause}
	for _, endpoint := range b.book.endpoints() {
		e.obstacle = cmp.Or(e.obstacle, b.book.obstacleAt(b.addressesOf(endpoint)))
	}
	if l := b.responsiveLink(); l != nil {
		e.connected, e.obstacle = l.address, cmp.Or(l.obstacle(), e.obstacle)
		if h := l.hello.Load(); h.GetSpare() {
			e.spareOf = h.GetLeaderAddress()
		}
		return e
	}
	e.newFleet = b.book.obstacleToJoining()
	for i, p := range e.Endpoints {
		if p.Err == nil && b.book.obstacleAt(b.addressesOf(p.Endpoint)) != nil {
			continue // it has responded
		}
		unfinished := dial.ErrSilent // a dial or a request is still pending
		if len(b.addressesOf(p.Endpoint)) == 0 {
			unfinished = dnscache.ErrPending
		}
		e.Endpoints[i].Err = cmp.Or(p.Err, unfinished)
	}
	return e
}

// reason returns the useful part of a connection error, without the address and operation.
func reason(err error) error {
	if cause := dial.Cause(err); cause != nil {
		return cause
	}
	s, ok := status.FromError(err)
	switch {
	case !ok:
		return err
	case s.Code() == codes.Canceled: // by the timeout of the dial
		return dial.ErrSilent
	case strings.Contains(s.Message(), "server preface"):
		return errOtherProtocol
	}
	message, _, _ := strings.Cut(s.Message(), "; transport: ") // a proxy's error page follows
	return errors.New(message)
}

var errOtherProtocol = errors.New("the server closed the connection, or uses another protocol")

var (
	_ backend.Diagnoser = (*Backend)(nil)
	_ backend.Diagnosed = (*UnreachedError)(nil)
)

// An obstacleError is a node's own account of why nothing is granted through it.
type obstacleError struct{ address, text string }

func (e *obstacleError) Error() string { return "the node at " + e.address + " says: " + e.text }

// obstacle returns the current obstacle of the link's node, or nil.
func (l *link) obstacle() *obstacleError {
	if text := l.hello.Load().GetObstacle(); text != "" {
		return &obstacleError{l.address, text}
	}
	return nil
}

// Nodes of 0.2.0 name no obstacle. Their hellos have flags for these two.

var errAwaitsBackup = errors.New("the cluster replaces a lost one and grants nothing until its backup is " +
	"restored (lockd snapshot restore)")

var errGracePeriod = errors.New("the cluster replaces an earlier one, and grants nothing until that one's leases " +
	"have expired: lockd status shows how long")

// Diagnose implements backend.Diagnoser. The error is an *UnreachedError if no member with a
// leader responds.
func (b *Backend) Diagnose() error {
	l := b.responsiveLink()
	switch {
	case b.ctx.Err() != nil, b.book.clusterConflict() != nil: // calls fail immediately, and say why
		return nil
	case l == nil:
		return b.unreachedError(nil)
	}
	switch h, obstacle := l.hello.Load(), l.obstacle(); {
	case h.GetAwaitsBackup() && obstacle == nil:
		return errAwaitsBackup
	case isLeaderless(h), h.GetSpare():
		return b.unreachedError(nil)
	case obstacle != nil:
		return obstacle
	case h.GetInGracePeriod():
		return errGracePeriod
	}
	return b.currentRefusal()
}

// ReportOutages implements backend.Diagnoser.
func (b *Backend) ReportOutages(l *slog.Logger) (stop func()) { return b.outages.Subscribe(l) }

// responsiveLink returns the current link, or nil if there is none or its node has gone silent.
func (b *Backend) responsiveLink() *link {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.link == nil || b.link.silent.Load() {
		return nil
	}
	return b.link
}

// Diagnosis says what failed at which endpoint, and names the most likely cause.
func (e *UnreachedError) Diagnosis() string {
	if e.newFleet != nil {
		return e.newFleet.Error()
	}
	var at []string
	for _, p := range e.Endpoints {
		switch {
		case p.Err == nil, isAlone(p.Err): // the remedy says it all
			at = append(at, p.Endpoint)
		case needsTLS(p.Err): // without the node's advice, which is for other clients
			at = append(at, p.Endpoint+" ("+phrase.NeedsTLS+")")
		default:
			at = append(at, p.Endpoint+" ("+p.Err.Error()+")")
		}
	}
	problem, remedy := e.likelyCause()
	text := problem + " at " + strings.Join(at, ", ") + ": " + remedy
	if e.obstacle != nil {
		text += ". The node at " + e.obstacle.address + " says: " + e.obstacle.text
	}
	if e.source != "" {
		text += ". " + e.source
	}
	return text
}

// likelyCause returns the first cause that explains an endpoint's error. The most specific causes
// come first: if one node is down and another rejects the client's certificate, the certificate is
// the problem.
func (e *UnreachedError) likelyCause() (problem, remedy string) {
	const notFound, insecure = "no node was found", "cannot connect securely to a node"
	first := func(matches func(error) bool) int {
		return slices.IndexFunc(e.Endpoints, func(p EndpointError) bool { return p.Err != nil && matches(p.Err) })
	}
	some := func(matches func(error) bool) bool { return first(matches) >= 0 }
	is := func(target error) func(error) bool { return func(err error) bool { return errors.Is(err, target) } }
	otherService := first(func(err error) bool { return strings.Contains(err.Error(), "unknown service") })
	switch {
	case some(is(backend.ErrOverloaded)):
		return "no node accepts this client", "retry later"
	case e.obstacle != nil && (e.connected == "" || e.spareOf != ""):
		return "nothing is granted", "run lockd status --endpoints " + usertext.Word(e.obstacle.address)
	case e.spareOf != "":
		return "no member was found", e.connected + " is a spare, which has no log: add a member to the endpoints, " +
			"such as " + e.spareOf
	case !e.Failed():
		return "no node with a leader was found", "run lockd status --endpoints " + usertext.Word(e.responder())
	case some(isAlone):
		return "cannot connect to a node", pki.AloneRefusal
	case some(is(api.ErrFormat)):
		return "no node of this build was found", "build the client and the nodes from the same version of lockd"
	case some(needsTLS), some(is(dial.ErrClear)):
		return insecure, "specify the cluster's CA: --ca FILE, ?ca=FILE in a URL, or ca in client.json. " +
			"For a fleet, set LOCKD_FLEET_KEY or --fleet-key-file instead, with LOCKD_ENDPOINTS or --endpoints " +
			"and no URL"
	case some(func(err error) bool { return strings.Contains(err.Error(), phrase.UsesFleetKey) }):
		return insecure, "unless these nodes are a fleet, unset LOCKD_FLEET_KEY and LOCKD_FLEET_KEY_FILE, " +
			"and omit --fleet-key-file"
	case some(is(certs.ErrFleetKey)):
		return insecure, "use the nodes' fleet key and name: LOCKD_FLEET_KEY or --fleet-key-file, " +
			"and LOCKD_FLEET_NAME or --fleet-name. Or use the files that \"lockd cert client\" issues from them"
	case some(func(err error) bool { return errors.As(err, new(*pki.Problem)) }):
		return insecure, "check --ca, --cert and --key, or ca, cert and key in the URL or in client.json"
	case some(func(err error) bool { return strings.Contains(err.Error(), phrase.NotServed) }):
		return "no node serves clients", "retry if it is starting, stopping or overloaded. A node from cluster.Open " +
			"never serves them: its program must call Node.Admin, or use server.Open instead"
	case otherService >= 0:
		return notFound, "that is not a lockd node; for an etcd server, use the backend etcd://" +
			e.Endpoints[otherService].Endpoint
	case some(isWebServer):
		return notFound, proxyAdvice
	case some(is(errOtherProtocol)), some(is(syscall.ECONNRESET)), some(is(io.EOF)):
		return notFound, "is that the right port? Clients use a node's --listen port; " + proxyAdvice
	case some(is(syscall.ECONNREFUSED)):
		return notFound, "is it running? Check the port too, which is usually 7600"
	case some(is(dnscache.ErrPending)):
		return notFound, "check this host's name servers"
	case some(func(err error) bool { return errors.As(err, new(*net.DNSError)) }):
		return notFound, "check the host name"
	}
	return notFound, "check the address and the port, and that no firewall blocks them"
}

// responder returns the address of a node that has responded. e.Failed must be false.
func (e *UnreachedError) responder() string {
	for _, p := range e.Endpoints {
		if p.Err == nil {
			return p.Endpoint
		}
	}
	return e.connected
}

const proxyAdvice = "a proxy must pass gRPC (" + docs.At + "docs/operate/proxies.md)"

// isWebServer reports whether err comes from a server that speaks HTTP, but not gRPC.
func isWebServer(err error) bool {
	return strings.Contains(err.Error(), "unexpected HTTP status code") ||
		strings.Contains(err.Error(), "no application protocol")
}

// needsTLS reports whether err is a node's response to a plaintext request, over gRPC or HTTP.
func needsTLS(err error) bool { return strings.Contains(err.Error(), phrase.NeedsTLS) }

// isAlone reports whether err comes from a replica that admits no other process.
func isAlone(err error) bool { return strings.Contains(err.Error(), phrase.IsAlone) }

// The Backend itself retries a read or an attach that an overloaded node refuses, while its callers
// only wait. So the refusal is its diagnosis until a retry succeeds, or none follows.

// refusalMargin is how long after its pause a retry can take to be refused again.
const refusalMargin = time.Second

type refusal struct {
	err   error
	until time.Time
}

// pauseAfterRefusal records a refusal, and returns how long to wait before retry n.
func (b *Backend) pauseAfterRefusal(err error, n int) time.Duration {
	pause := backend.PauseAfter(err, n)
	b.refused.Store(&refusal{err, time.Now().Add(pause + refusalMargin)})
	return pause
}

// currentRefusal returns the refusal that the Backend is retrying, or nil.
func (b *Backend) currentRefusal() error {
	if r := b.refused.Load(); r != nil && time.Now().Before(r.until) {
		return r.err
	}
	return nil
}
