package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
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
//     For a node that is alone or listens on port 0, the name is random.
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
	c.defaults.dirIsRandom = c.isAlone() || port == "0"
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
