package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
)

// Config configures a replica. All replicas can have the same. It needs exactly one of Join,
// Discover and Alone.
//
// Printing a Config does not reveal its keys.
type Config struct {
	// Join lists all running replicas, including this one, as HOST:PORTs. Usually it is one DNS
	// name that resolves to all of them. Spaces and empty strings are ignored, as from splitting a
	// variable.
	Join []string

	// Discover returns the HOST:PORT of every running replica, including this one, instead of
	// Join. A few replicas call it about once a second. It must return when ctx ends.
	Discover func(ctx context.Context) ([]string, error)

	// Alone runs a single replica, as on a laptop, which grants its first lock immediately. It
	// excludes no other replica, so Open fails if Client.Require asks for more than SurvivesClient.
	// Do not derive Alone from an empty variable: in a deployment that has lost that variable,
	// every replica would grant every lock. In all else, it accepts and refuses what a fleet does.
	//
	// With a Key, workers and the lockd command connect as they do to a fleet. The replica then
	// listens only on loopback, at 127.0.0.1:7600 by default, and logs a warning. Without a Key, no
	// other process can connect.
	Alone bool

	// Key is the fleet's secret: at least 32 random bytes, such as the output of
	// "openssl rand -base64 32". Any process that has it can take and release every lock.
	Key []byte

	// OtherKeys are trusted too, so that the key can be replaced in three deployments: see
	// [certs.Fleet].
	OtherKeys [][]byte

	// Name separates fleets that might have the same key, such as staging and production.
	Name string

	// Zone names this replica's failure domain. The voters are spread over as many as possible.
	Zone string

	// LeaderPriority, from 0 to 100, makes this replica lead in preference to voters with a lower
	// one. It does not make it a voter: give all replicas of a Zone the same priority.
	LeaderPriority int

	// Voters is how many replicas vote if there are enough: 3, the default, or 5 or 7.
	Voters int

	// MinReplicas is how many replicas must find each other to form a cluster. If it is more than
	// half of all replicas that can run at once, even during a deployment, no two groups can each
	// form one. A running cluster can shrink below it. Forming also waits for every listed address
	// to respond, or to be declared dead: a silent one might have a cluster.
	//
	// The default is 2, because a replica that finds only itself might have the wrong Join. Set 1
	// for a service with a single replica. "lockd fleet recover --dead" waives the default, but not
	// a value that is set.
	MinReplicas int

	// BootstrapWait is how long a new cluster grants nothing: see [cluster.Config.BootstrapWait].
	// The default is 10 s, or Client.TTL if that is longer. Only a test should shorten it.
	BootstrapWait time.Duration

	// AwaitBackup makes a new cluster grant nothing until "lockd snapshot restore" has given it a
	// lost cluster's state. It is enough that one of the replicas that form the cluster has it. It
	// has no effect on a cluster that exists. Remove it after the restore.
	AwaitBackup bool

	// Listen is the HOST:PORT to listen on. The default is all addresses, at the port in Join or
	// 7600.
	Listen string

	// Advertise is the HOST:PORT at which other replicas reach this one. The default is this host's
	// address as discovery lists it.
	Advertise string

	// DataDir holds the log. A replica that finds its directory again after a crash or after Close
	// resumes its role, even at a new address. So never copy the directory. A relative path is
	// resolved once, in Open.
	//
	// The default is a temporary directory, which Close deletes. Only that one is set aside if it
	// is damaged or turns out to be a copy: see [cluster.Config.SetDefaults].
	DataDir string

	// LeaveOnClose makes [Replica.Close] leave the fleet even with a DataDir, as it always does
	// without one. The next start on that directory is then empty. It is needed only to shrink a
	// fleet below three replicas: an absent voter that has no successor still counts toward the
	// quorum.
	LeaveOnClose bool

	// Ephemeral accepts that a fleet without a DataDir, or with LeaveOnClose, loses its state when
	// all replicas stop. Without it, such a fleet refuses stored values, detached locks, and TTLs
	// and holds that are longer than BootstrapWait: see [cluster.Config.Ephemeral].
	Ephemeral bool

	// ID names this replica in listings. The default is the host name with a random suffix.
	ID string

	// HeartbeatTimeout is [cluster.Config.HeartbeatTimeout]. Most of a fleet's other delays are
	// proportional to it.
	HeartbeatTimeout time.Duration

	// PublicHandler lets every client of [Replica.Handler] read the metrics, the dashboard, and all
	// locks, values and jobs, without the Key. Set it only if untrusted clients cannot reach that.
	// PolicyFile must then be empty: a policy can grant that right itself.
	PublicHandler bool

	// ExternalURLs are where browsers reach [Replica.Handler] under a host name, such as
	// "https://billing.example.com". An IP address or localhost needs none.
	ExternalURLs []string

	// PolicyFile is the path of the YAML policy that authorizes workers, commands and clients of
	// [Replica.Handler]. It is reloaded when it changes. Give all replicas the same policy. It does
	// not apply to [Replica.Client], and any process that has the Key can evade it.
	PolicyFile string

	// AuditFile, if not empty, is the file to which this replica appends the requests that it has
	// denied and the operator actions that it has served, as JSON lines. It is reopened after it
	// has been rotated.
	AuditFile string

	// AuditWriter, if not nil, receives those lines instead. AuditFile must then be empty. Without
	// either, Logger gets the records, at level Info.
	AuditWriter io.Writer

	// Client configures the replica's client. Its Logger defaults to Logger. List in its Require
	// what the program needs, such as Detach and Values: Open fails if this Config refuses that.
	Client lockapi.Options

	// Logger receives changes of membership and leadership. If it is nil, slog.Default gets only
	// long waits, audit records, and grave events such as a second cluster.
	Logger *slog.Logger

	wiring wiring.Extras // a network and a clock, for tests in virtual time
}

// Format implements fmt.Formatter. It prints the fields as usual, except that the keys are empty.
func (c Config) Format(s fmt.State, verb rune) {
	type withoutKeys Config // and without this method
	c.Key, c.OtherKeys = nil, nil
	fmt.Fprintf(s, fmt.FormatString(s, verb)+" (keys omitted)", withoutKeys(c))
}

const (
	votersDefault = 3
	// standbys is enough to replace a voter and a second one right after it.
	standbys = 2
	// aloneAddress is where clients look by default.
	aloneAddress = "127.0.0.1:7600"
)

// validate checks what package cluster does not. The error is a *cluster.ConfigError.
func (c *Config) validate() error {
	var wrong []cluster.FieldError
	refuse := func(bad bool, field, problem string) {
		if bad {
			wrong = append(wrong, cluster.FieldError{Field: field, Problem: problem})
		}
	}
	hasPeers := len(c.join()) > 0 || c.Discover != nil
	refuse(!hasPeers && !c.Alone, "Join", "required: the HOST:PORT of a DNS name that lists every replica, "+
		"or a list of them (or set Discover; or Alone, if the locks need not exclude any other process)")
	refuse(c.Alone && hasPeers, "Alone",
		"cannot be used with Join or Discover, which are for sharing locks with other replicas")
	if c.Alone && !c.isPrivate() { // a deployment that has set Alone by mistake must not start
		const problem = "must be a loopback address with Alone and a Key, such as " + aloneAddress +
			": to serve other hosts from one replica, list it in Join, and set MinReplicas to 1"
		refuse(!isLoopback(c.Listen), "Listen", problem)
		refuse(!isLoopback(c.Advertise), "Advertise", problem)
	}
	if err := c.keys().Validate(); err != nil {
		refuse(true, "Key", err.Error())
	}
	if wrong != nil {
		return &cluster.ConfigError{Fields: wrong}
	}
	return c.checkBackend(os.Getenv("LOCKD_BACKEND"))
}

// isLoopback reports whether a HOST:PORT, or its default if it is empty, is only for this host.
func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(cmp.Or(address, aloneAddress)) // package cluster reports the error
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// checkBackend refuses a URL that sends the fleet's workers to another store. They would share the
// replica's environment, but not its locks. The error omits the URL, which can have a password.
func (c *Config) checkBackend(url string) error {
	if url == "" || c.isPrivate() || strings.HasPrefix(strings.ToLower(url), "lockd://") {
		return nil
	}
	return errors.New("LOCKD_BACKEND names another store, so the programs that read it would not exclude this " +
		"replica, whose locks are always in its fleet: unset it, or call lockapi.Open instead of fleet.Open")
}

// leaseTTL returns the valid TTL that a new cluster must wait for by default.
func (c *Config) leaseTTL() time.Duration {
	return min(max(c.Client.TTL, lockapi.DefaultTTL), time.Duration(api.TTLMax))
}

func (c *Config) join() []string {
	return strings.Fields(strings.Join(c.Join, " "))
}

// listen returns Listen, or its default with Alone.
func (c *Config) listen() string {
	switch {
	case c.isPrivate():
		return cmp.Or(c.Listen, "127.0.0.1:0")
	case c.Alone:
		return cmp.Or(c.Listen, aloneAddress)
	}
	return c.Listen
}

func (c *Config) node() cluster.Config {
	extras := c.wiring
	extras.Private = c.isPrivate()
	return cluster.Config{
		ID: c.ID, DataDir: c.DataDir, Listen: c.listen(), Advertise: c.Advertise, Moved: c.DataDir != "",
		Join: c.join(), Discover: c.Discover, Zone: c.Zone, LeaderPriority: c.LeaderPriority,
		Voters: cmp.Or(c.Voters, votersDefault), StandbysMax: standbys, BootstrapAlone: c.Alone,
		LeaveOnClose: c.LeaveOnClose, BootstrapExpect: c.MinReplicas, BootstrapWait: c.BootstrapWait,
		AwaitBackup: c.AwaitBackup, Ephemeral: c.Ephemeral, HeartbeatTimeout: c.HeartbeatTimeout,
		Logger: c.Logger, Wiring: extras,
	}
}

// inOwnFields renames the fields of a cluster.Config in an error.
func inOwnFields(err error) error {
	if bad, ok := errors.AsType[*cluster.ConfigError](err); ok {
		for i := range bad.Fields {
			if bad.Fields[i].Field == "BootstrapExpect" {
				bad.Fields[i].Field = "MinReplicas"
			}
		}
	}
	return err
}
