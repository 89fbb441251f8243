package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/abspath"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/transport"
)

const (
	portDefault = "7600"
	// guessTimeout bounds the one lookup from which SetDefaults derives the advertised address.
	guessTimeout = 2 * time.Second
	// hostnameSizeMax keeps generated IDs readable. Kubernetes allows no longer pod names.
	hostnameSizeMax = 63
)

// SetDefaults fills in the fields that differ between otherwise identical nodes, if they are empty.
// It is for nodes with Voters, which need no fixed names.
//
//   - Listen is all addresses, at the port of the first address in Join, or 7600.
//   - Advertise is the address of this host that discovery lists, or else the one that leads to the
//     other nodes, or else the first that is not loopback. If discovery lists another before a
//     cluster has accepted it, the node stops with ErrRetired, and SetDefaults then takes that one.
//   - DataDir is in the system's temporary directory, and named after the user, the fleet's name,
//     the port and any specific host in Listen. A process that restarts therefore finds its disk.
//     For a node that listens on port 0, the name is random.
//   - ID is the one in DataDir, or the host name with a random suffix.
//
// The node manages a default DataDir itself. At a new address, it resumes only once every address
// that discovery lists responds or is dead, and none has a leader or the directory. If one has, or
// if the directory is known to be damaged, the node logs an error, moves the contents to
// "set-aside" in it, and stops with ErrRetired. Close deletes the directory, except for a record of
// the clusters that have ended.
//
// After ErrRetired, call SetDefaults again, which chooses another default ID if the node needs one.
// Package cluster/plumbing/supervisor does so. The error is a *ConfigError. Nothing is created.
//
// Experimental: it can change or be removed in a minor release.
func (c *Config) SetDefaults(ctx context.Context, fleetName string) error {
	c.Join = setting.Trim(c.Join)
	if c.Listen == "" && c.Wiring.Port == nil {
		port := portDefault
		if len(c.Join) > 0 {
			_, given, _ := net.SplitHostPort(c.Join[0]) // Validate reports the error
			port = cmp.Or(given, port)
		}
		c.Listen = net.JoinHostPort("", port)
	}
	if c.DataDir == "" {
		if err := c.chooseDir(fleetName); err != nil {
			return &ConfigError{[]FieldError{{Field: "DataDir", Problem: "required: " + err.Error()}}}
		}
	}
	if err := c.chooseAdvertise(ctx); err != nil {
		return &ConfigError{[]FieldError{{Field: "Advertise", Problem: "required: " + err.Error()}}}
	}
	if c.ID == "" || c.ID == c.defaults.id {
		c.ID = cmp.Or(c.recordedID(), newID())
		c.defaults.id = c.ID
	}
	return nil
}

// defaults records what SetDefaults has chosen. A field that has since changed is the caller's.
type defaults struct {
	id          string
	dir         string
	dirIsRandom bool
	guess       *guess // nil if Advertise was given, or not needed
}

func (c *Config) hasDefaultDir() bool { return c.Voters > 0 && c.DataDir == c.defaults.dir }

// chooseDir names the directory after what tells the nodes of one host apart, and outlasts a
// restart. The advertised address does not, and neither does the key, which rotates.
func (c *Config) chooseDir(fleetName string) error {
	host, port, _ := net.SplitHostPort(c.bound()) // Validate reports the error
	if member.Unspecified(c.bound()) {
		host = ""
	}
	parts := []string{"lockd", strconv.Itoa(os.Getuid()), namePart(fleetName), namePart(host), plain(port)}
	if c.isAlone() { // it could not use the log of a member that had this port
		parts = append(parts, "alone")
	}
	//fault:lone-replica-forgets-its-workers c.Wiring.Private -> c.isAlone()
	c.defaults.dirIsRandom = c.Wiring.Private || port == "0"
	if c.defaults.dirIsRandom {
		parts = append(parts, strings.ToLower(rand.Text()))
	}
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	dir := filepath.Join(os.TempDir(), strings.Join(parts, "-"))
	if err := abspath.Resolve(&dir); err != nil { // Open must not change it: see hasDefaultDir
		return err
	}
	c.DataDir, c.defaults.dir = dir, dir
	return datadir.CheckOwner(dir)
}

// namePart returns text if it suits a file name, and otherwise a hash of it.
func namePart(text string) string {
	if text == plain(text) && len(text) <= hostnameSizeMax {
		return text
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text)))
}

// recordedID returns the ID in the data directory, or "" if the node needs a new one. A default
// directory from another address might be a copy, so only a member keeps its ID there.
func (c *Config) recordedID() string {
	record, _ := datadir.ReadIdentity(c.DataDir) // Open reports any damage
	if !c.hasDefaultDir() || record.Cluster.Known() && record.Retired == nil {
		return record.ID
	}
	address := c.Advertise
	if address == "" {
		bound, _ := net.ResolveTCPAddr("tcp", c.bound()) // Open reports the error
		address = bound.String()
	}
	if record.Address != address {
		return ""
	}
	return record.ID
}

// plain replaces the characters that an ID must not contain.
func plain(text string) string { return regexp.MustCompile(`[^\w.-]`).ReplaceAllString(text, "-") }

func newID() string {
	host, _ := os.Hostname() // the suffix alone is unique
	host, _, _ = strings.Cut(host, ".")
	host = plain(host[:min(len(host), hostnameSizeMax)])
	return cmp.Or(host, "node") + "-" + strings.ToLower(rand.Text()[:5])
}

// discover lists the running nodes. It uses no cache, because the autopilot needs to know the age
// of each answer.
func (c *Config) discover(ctx context.Context) ([]string, error) {
	if c.Discover != nil {
		return c.Discover(ctx)
	}
	network := cmp.Or[transport.Network](c.Wiring.Network, transport.TCP{})
	if c.Wiring.Port != nil {
		network = c.Wiring.Port.Network()
	}
	return member.ResolveAll(ctx, network.Lookup, c.Join)
}

// A defaultDir is the state of a data directory that SetDefaults has chosen. No operator would
// repair it or confirm that it has moved, so the node does both. Otherwise it is zero.
type defaultDir struct {
	*datadir.Default
	confirmed chan struct{} // nil unless the directory has moved; see unconfirmed

	// These decide what happens to the contents when the node closes.
	unusable atomic.Pointer[error]           // why they are set aside
	left     atomic.Pointer[[]member.Ending] // the record that replaces them
}

// unconfirmed reports whether the directory is a member's, was last used at another address, and
// might be a copy. The node takes no part in Raft until the autopilot has checked that.
func (d *defaultDir) unconfirmed() bool {
	select {
	case <-d.confirmed:
		return false
	default:
		return d.confirmed != nil
	}
}

// openDefaultDir is openIdentity for a default directory.
func (n *Node) openDefaultDir() (err error) {
	if n.dir.Default, err = datadir.OpenDefault(n.cfg.DataDir); err != nil {
		return err
	}
	n.closers = append(n.closers, n.dir.Close, n.disposeOfDir)
	if n.identity, err = n.dir.Open(n.cfg.ID, n.address); err != nil {
		return err
	}
	n.closers = append(n.closers, n.identity.Close)
	//fault:copied-directory-resumes false
	if n.identity.Record().Address != n.address {
		n.dir.confirmed = make(chan struct{})
	}
	return nil
}

// disposeOfDir runs once the storage and the identity are closed.
func (n *Node) disposeOfDir() error {
	endings, why := n.dir.left.Load(), n.dir.unusable.Load()
	if endings == nil && why == nil {
		return nil
	}
	// An error also keeps the supervisor from reopening it.
	if err := n.dir.CheckDir(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cluster: %w", err)
	}
	if endings != nil && n.cfg.defaults.dirIsRandom { // no later process would find a record
		return os.RemoveAll(n.cfg.DataDir)
	}
	if endings != nil {
		return n.dir.Clear(n.identity.Record(), *endings)
	}
	if err := n.dir.SetAside(); err != nil {
		return fmt.Errorf("cluster: cannot set aside %s, so delete it: %w", n.cfg.DataDir, failure.Advise(err))
	}
	n.alarm("this node cannot use its default data directory, has set the contents aside, and starts empty",
		"why", strings.ReplaceAll((*why).Error(), failure.AdviceReplace, "let it start empty"),
		"kept_in", filepath.Join(n.cfg.DataDir, datadir.AsideDir))
	return nil
}

// failedToOpen returns the error of Open, which is ErrRetired if the default directory is known to
// be damaged. Any other cause, such as a new ID or a bug, can hit all replicas at once, and they
// would all give up an intact log.
func (n *Node) failedToOpen(err error) error {
	isIntact := errors.Is(err, ErrBug) || errors.Is(err, api.ErrFormat) || errors.Is(err, api.ErrLevel)
	if n.dir.Default == nil || !n.dir.Used() || isIntact { // another build reads it
		return failure.Advise(err)
	}
	//fault:any-error-sets-directory-aside false
	if !errors.Is(err, failure.ErrDamaged) {
		return fmt.Errorf("%w; or, if the fleet can do without this replica's log, delete %s",
			failure.Advise(err), n.cfg.DataDir)
	}
	n.dir.unusable.Store(&err)
	return fmt.Errorf("cluster: %w: its default data directory was damaged", ErrRetired)
}

// awaitConfirmed blocks while the node must take no part in Raft, and reports whether that is over.
func (n *Node) awaitConfirmed(ctx context.Context) bool {
	if n.dir.confirmed == nil {
		return true
	}
	select {
	case <-n.dir.confirmed:
		return true
	case <-ctx.Done():
		return false
	}
}

// SetAside stops the node, which starts again as a new one.
func (n pilotedNode) SetAside(why error) {
	n.dir.unusable.CompareAndSwap(nil, &why)
	n.fail(ErrRetired)
}

// Resume lets an unconfirmed node take part in Raft.
func (n pilotedNode) Resume() error {
	close(n.dir.confirmed)
	err := n.storage.EnableElections(n.cfg.HeartbeatTimeout)
	if err != nil {
		n.fail(err)
	}
	return err
}

// A guess is an advertised address that SetDefaults has chosen. A new replica is often not listed
// yet, and on a host with two networks the guess can be on the wrong one. Copies of a Config share
// it, so that the node can leave the correction for its next start.
type guess struct {
	address    string
	confirmed  atomic.Bool // discovery has listed it
	correction atomic.Pointer[string]
}

// chooseAdvertise guesses a missing Advertise, or corrects an earlier guess, once.
func (c *Config) chooseAdvertise(ctx context.Context) error {
	if g := c.defaults.guess; g != nil && g.address == c.Advertise && g.correction.Load() != nil {
		c.Advertise = *g.correction.Load()
	}
	if c.Advertise != "" || !member.Unspecified(c.bound()) {
		return nil
	}
	host, err := c.ownHost(ctx)
	if err != nil {
		return err
	}
	_, port, _ := net.SplitHostPort(c.bound())
	c.Advertise = net.JoinHostPort(host.String(), port)
	c.defaults.guess = &guess{address: c.Advertise}
	return nil
}

// correctGuess restarts the node if discovery first lists it at another address than its guess. It
// cannot have formed a cluster yet, because that needs the listing. A member keeps an address at
// which other voters have reached it, or discovery could take a vote.
func (n pilotedNode) correctGuess(listed []string) {
	g := n.cfg.defaults.guess
	if g == nil || g.address != n.address || g.confirmed.Load() || len(listed) == 0 || n.leaving.Load() {
		return
	}
	if slices.Contains(listed, n.address) {
		//fault:listed-guess-is-corrected skip
		g.confirmed.Store(true)
		return
	}
	at, isMember := n.members.Member(n.cfg.ID)
	unreached := at.Address != n.address || n.members.OnlyVoter() // which commits any address by itself
	//fault:guess-stays false
	if !n.identity.ClusterID().Known() || isMember && unreached {
		g.correction.Store(&listed[0])
		n.fail(fmt.Errorf("%w: discovery lists it at %s, not at %s", ErrRetired, listed[0], n.address))
	}
}

// recordGuess lets the next start on a DataDir repeat a guess. A default directory always has the
// address.
func (n *Node) recordGuess() error {
	record := n.identity.Record()
	if n.cfg.defaults.guess == nil || record.Address == n.address {
		return nil
	}
	record.Address = n.address
	return n.identity.Save(record)
}

// ownHost returns the address at which other nodes most likely reach this host.
func (c *Config) ownHost(ctx context.Context) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, guessTimeout)
	defer cancel()
	own, err := interfaceAddresses()
	if err != nil {
		return netip.Addr{}, err
	}
	record, _ := datadir.ReadIdentity(c.DataDir) // Open reports any damage
	last, _ := netip.ParseAddrPort(record.Address)
	if record.Cluster.Known() && slices.Contains(own, last.Addr()) { // it needs no DNS to resume
		return last.Addr(), nil
	}
	listed, _ := c.discover(ctx) // a new replica is often not listed yet
	var others []netip.AddrPort
	for _, address := range listed {
		if at, err := netip.ParseAddrPort(address); err == nil {
			others = append(others, at)
		}
	}
	for _, at := range others {
		if slices.Contains(own, at.Addr()) {
			return at.Addr(), nil
		}
	}
	for _, at := range others {
		if conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at)); err == nil { // sends nothing
			source, err := netip.ParseAddrPort(conn.LocalAddr().String())
			return source.Addr(), errors.Join(err, conn.Close())
		}
	}
	if i := slices.IndexFunc(own, netip.Addr.IsGlobalUnicast); i >= 0 {
		return own[i], nil
	}
	return netip.Addr{}, errors.New("this host has only loopback addresses")
}

// interfaceAddresses returns this host's addresses, IPv4 first.
func interfaceAddresses() (own []netip.Addr, err error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		own, err = addressesWithoutNetlink(err)
	}
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, prefix.Addr())
		}
	}
	slices.SortStableFunc(own, func(a, b netip.Addr) int { return cmp.Compare(a.BitLen(), b.BitLen()) })
	return own, err
}

// ownAddresses says which addresses are this node's own. That a call reaches the node is no
// evidence, because a load balancer might send the next one elsewhere.
func (n pilotedNode) ownAddresses(ctx context.Context, addresses []string) map[string]autopilot.Ownership {
	bound, _ := netip.ParseAddrPort(n.port.Addr().String())
	interfaces, _ := interfaceAddresses()                   // without them, the advertised address is still its own
	advertised, _ := n.port.Names().Resolve(ctx, n.address) // a failed lookup proves nothing
	advertised = append(advertised, n.address)
	own := make(map[string]autopilot.Ownership)
	var local []string
	for _, address := range addresses {
		all, _ := n.port.Names().Resolve(ctx, address)
		for _, resolved := range all {
			if at, err := netip.ParseAddrPort(resolved); err == nil && listensAt(bound, interfaces, at) {
				own[address] = autopilot.Local
				// /etc/hosts can map the host's own name to a loopback address.
				if !at.Addr().IsLoopback() || resolved == address && slices.Contains(interfaces, at.Addr()) {
					local = append(local, resolved)
				}
			} else if slices.Contains(advertised, resolved) {
				own[address] = max(own[address], autopilot.Advertised)
			}
		}
	}
	n.correctGuess(local)
	return own
}

// listensAt reports whether a socket that is bound to an address accepts connections at another.
func listensAt(bound netip.AddrPort, interfaces []netip.Addr, at netip.AddrPort) bool {
	host := at.Addr().Unmap().WithZone("")
	switch {
	case at.Port() != bound.Port():
		return false
	case bound.Addr().IsUnspecified():
		return host.IsLoopback() || slices.Contains(interfaces, host)
	}
	return host == bound.Addr().WithZone("")
}

// addressesWithoutNetlink reads this host's addresses from /proc, after Go's way to list them has
// failed with denied. That needs a netlink socket, which hardened systemd units often forbid.
// Unlike /proc/net, these files are visible under ProcSubset=pid.
func addressesWithoutNetlink(denied error) ([]netip.Addr, error) {
	routes, err := os.ReadFile("/proc/thread-self/net/fib_trie")
	if err != nil {
		return nil, fmt.Errorf("cannot list this host's addresses (under systemd, add AF_NETLINK to "+
			"RestrictAddressFamilies): %w", denied)
	}
	interfaces, _ := os.ReadFile("/proc/thread-self/net/if_inet6") // missing without IPv6
	return append(localRoutes(string(routes)), interfacesIPv6(string(interfaces))...), nil
}

// localRoutes returns the addresses in fib_trie that have a local route of their own. A leaf is a
// line such as "|-- 10.0.0.1", followed by one line for each of its routes.
func localRoutes(trie string) (own []netip.Addr) {
	var leaf netip.Addr
	for line := range strings.Lines(trie) {
		line = strings.TrimSpace(line)
		if text, isLeaf := strings.CutPrefix(line, "|-- "); isLeaf {
			leaf, _ = netip.ParseAddr(text)
		} else if line == "/32 host LOCAL" && leaf.IsValid() && !slices.Contains(own, leaf) {
			own = append(own, leaf)
		}
	}
	return own
}

// interfacesIPv6 returns the addresses in if_inet6, each of which begins a line.
func interfacesIPv6(table string) (own []netip.Addr) {
	for line := range strings.Lines(table) {
		digits, _, _ := strings.Cut(line, " ")
		raw, _ := hex.DecodeString(digits) // a bad line has the wrong length
		if address, ok := netip.AddrFromSlice(raw); ok {
			own = append(own, address)
		}
	}
	return own
}
