package serve

import (
	"cmp"
	"errors"
	"net"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
	"github.com/lockd-io/lockd/transport/web"
)

type serveFlags struct {
	config         cluster.Config
	clusterKeyFile string
	movedTo        string // the address that --moved confirms
	insecure       bool
	tls            certs.Files
	fleet          clientconfig.Fleet // instead of tls
	fleetKeys      certs.Fleet        // loaded from fleet
	pprof          string             // address; "" serves no profiles
	journal        string             // file; "" writes none
	log            logFlags
	mirror         mirrorFlags
	externalURLs   []string
	access         accessFlags
	temporary      bool              // the data directory is the default one
	probeOnly      bool              // check a running node's readiness instead of starting one
	checkOnly      bool              // validate the settings instead of starting a node
	given          map[string]string // see readConfig
}

const serveHelp = `Run one node. Three nodes tolerate one failure, and five tolerate two.
All protocols share one port. List every member in --join, which can
include this node: with fewer, a node that has lost its disk can form a second
cluster with new ones. Nodes learn all other addresses by gossip.

The node prints "ready node=ID listen=HOST:PORT" once it has caught up with the
leader. On SIGTERM or SIGINT it transfers leadership, drains its clients and
exits with 0, but remains a member. SIGHUP does the same if the node was started
from a terminal, and is otherwise ignored. If the node fails, it logs why and
exits with 70.

Off loopback, a node needs two things:
  - --cluster-key-file, with a key that all nodes share (at least 16 random
    bytes, for example from "openssl rand -base64 32");
  - --tls-ca, --tls-cert and --tls-key, from "lockd cert" or your own CA, which
    are reloaded when they change. On a trusted network, --insecure skips TLS.
Alternatively, --fleet-key-file or LOCKD_FLEET_KEY replaces both. Nodes and
clients then derive their certificates from that key (at least 32 random bytes).

A member is bound to the address that it advertises. To change that address,
start it once with --moved and the new one, but only if the process at the old
address is permanently gone. Otherwise there can be two leaders.

With --voters, the nodes manage their own membership, as a fleet: they add new
nodes and replace dead ones, without "lockd members". --join must then list
every running node, for example as one DNS name, and --bootstrap-expect is the
fewest nodes that form a cluster (default 2). --node-id, --data-dir and --listen
are optional. A node with --leave-on-close, or without --data-dir, does not
expect to return: on SIGTERM it hands over its vote and leaves, or exits with 69
if it cannot. It waits up to 60 s for a slow successor, and otherwise 20 s. The
last node to leave ends the cluster, with its stored values. So such a node
refuses values, manual holds, and TTLs and holds that are longer than
--bootstrap-wait, unless --ephemeral accepts their loss.

Every flag can also be set as a LOCKD_* variable or as a key in the YAML file.`

func Command() *cobra.Command {
	var f serveFlags
	command := &cobra.Command{
		Use:   "serve --node-id ID --data-dir DIR --listen HOST:PORT",
		Short: "Run one node of a cluster",
		Long:  serveHelp,
		Example: `  # on each of three hosts, with its own ID and address
  lockd serve --node-id n1 --data-dir /var/lib/lockd --listen 10.0.0.1:7600 \
    --join 10.0.0.1:7600,10.0.0.2:7600,10.0.0.3:7600 --bootstrap-expect 3 \
    --cluster-key-file /etc/lockd/key --tls-ca /etc/lockd/ca.pem \
    --tls-cert /etc/lockd/cert.pem --tls-key /etc/lockd/key.pem

  # on any number of identical hosts, which one DNS name lists
  lockd serve --voters 3 --join lockd.internal:7600 \
    --fleet-key-file /etc/lockd/key

  lockd serve --config /etc/lockd/lockd.yaml
  lockd serve --config /etc/lockd/lockd.yaml --check  # before a restart`,
		RunE: func(command *cobra.Command, _ []string) error {
			if err := f.readConfig(command.Flags()); err != nil {
				return cli.Usagef("%w", err)
			}
			if err := f.setDefaults(command.Context(), command.Flags()); err != nil {
				return err
			}
			switch {
			case f.probeOnly && f.checkOnly:
				return cli.Usagef("--probe and --check are separate checks: run one at a time")
			case f.probeOnly:
				return cli.WithExitCode(f.probe(command.Context(), command.OutOrStdout()))
			case f.checkOnly:
				return cli.WithExitCode(f.printCheck(command.OutOrStdout()))
			}
			return cli.WithExitCode(serve(command, &f))
		},
	}
	f.add(command.Flags())
	cli.GroupFlags(command, []cli.FlagGroup{
		{Title: "This node", Flags: "node-id data-dir log-store listen advertise moved external-url"},
		{Title: "Configuration and checks", Flags: "config check probe"},
		{Title: "Forming a cluster", Flags: "join bootstrap-expect bootstrap-wait bootstrap-alone await-backup"},
		{
			Title: "Automatic membership and upgrades",
			Flags: "voters zone leave-on-close ephemeral auto-finalize",
		},
		{Title: "Leadership", Flags: "leader-priority heartbeat-timeout"},
		{
			Title: "Keys and TLS",
			Flags: "cluster-key-file tls-ca tls-cert tls-key fleet-key-file fleet-other-key-file fleet-name insecure",
		},
		{Title: "Access control", Flags: "policy audit-log"},
		{Title: "Logging", Flags: "log-level log-format"},
		{Title: "Mirroring to Redis", Flags: "mirror publish"},
		{
			Title: "Tuning and debugging" + cli.Experimental,
			Flags: "snapshot-bytes snapshot-interval trailing-logs journal pprof",
		},
	}...)
	completeLogFlags(command)
	return command
}

func (f *serveFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.config.ID, "node-id", "", "permanent name of this node, unique in its cluster")
	flags.StringVar(&f.config.DataDir, "data-dir", "", "this node's own data directory; initially empty or missing")
	flags.StringVar((*string)(&f.config.LogStore), "log-store", "",
		"`STORE` of the Raft log: wal or boltdb; permanent for a data directory (default wal)")
	flags.StringVar(&f.config.Listen, "listen", "", "listen on `HOST:PORT`")
	flags.StringVar(&f.config.Advertise, "advertise", "",
		"`HOST:PORT` at which peers and clients reach this node (default: --listen)")
	flags.StringSliceVar(&f.config.Join, "join", nil, "find other nodes at `HOST:PORT,...`; list every member")
	flags.IntVar(&f.config.BootstrapExpect, "bootstrap-expect", 0, "bootstrap a new cluster of this many nodes")
	flags.BoolVar(&f.config.BootstrapAlone, "bootstrap-alone", false,
		"with --bootstrap-expect 1: bootstrap even if nodes in --join do not respond")
	flags.DurationVar(&f.config.BootstrapWait, "bootstrap-wait", 0,
		"a new cluster grants nothing for this long (default 10s; 1ms is only for tests)")
	flags.BoolVar(&f.config.AwaitBackup, "await-backup", false,
		"grant nothing until a lost cluster's backup is restored (see lockd snapshot restore)")
	flags.BoolVar(&f.config.AutoFinalize, "auto-finalize", false,
		"finalize an upgrade as soon as all nodes run this version (see lockd upgrade)")
	flags.StringVar(&f.movedTo, "moved", "",
		"confirm that this member has moved to `HOST:PORT`, and will never run at its old address again")
	f.addVoters(flags)
	flags.StringVar(&f.clusterKeyFile, "cluster-key-file", "", "`FILE` with the cluster key, which all nodes share")
	f.addTLS(flags)
	flags.StringVar(&f.pprof, "pprof", "", "serve Go profiles on `HOST:PORT`, which must be loopback")
	flags.String("config", "", "read flags from a YAML `FILE`")
	flags.BoolVar(&f.probeOnly, "probe", false,
		"only check whether the node with these settings is ready; exit with 69 if not")
	flags.BoolVar(&f.checkOnly, "check", false,
		"only validate these settings and the files that they name; exit with 64 if invalid")
	flags.Lookup("check").Annotations = map[string][]string{cli.TypedOnly: {}}
	flags.DurationVar(&f.config.HeartbeatTimeout, "heartbeat-timeout", 0,
		"start an election after this long without a heartbeat; must match on all nodes (default 700ms)")
	flags.IntVar(&f.config.LeaderPriority, "leader-priority", 0,
		"0 to 100; the healthy voter with the highest priority leads, from about 35s after its start")
	flags.Int64Var(&f.config.SnapshotBytes, "snapshot-bytes", 0, "most bytes of log between snapshots (default 64 MiB)")
	flags.DurationVar(&f.config.SnapshotInterval, "snapshot-interval", 0,
		"take a snapshot at least this often if anything has changed")
	flags.Uint64Var(&f.config.TrailingLogs, "trailing-logs", 0, "log entries to keep after a snapshot (default 1024)")
	flags.StringVar(&f.journal, "journal", "",
		"append a hash of each state to this `FILE`, outside --data-dir, to compare nodes")
	flags.StringSliceVar(&f.externalURLs, "external-url", nil,
		"`URL,...` at which browsers reach this node through a proxy or a DNS name")
	f.access.add(flags)
	f.mirror.add(flags)
	f.log.add(flags, "info")
	cli.ReadAsTyped(flags) // reread has no program that would
}

// check validates the flags that cluster.Open does not.
func (f *serveFlags) check() error {
	var missing []string
	for _, required := range []struct{ flag, value string }{
		{"node-id", f.config.ID}, {"data-dir", f.config.DataDir}, {"listen", f.config.Listen},
	} {
		if required.value == "" {
			missing = append(missing, "--"+required.flag+" is required")
		}
	}
	if missing != nil {
		return cli.Usagef("%s", strings.Join(missing, "\n"))
	}
	if _, _, err := splitListen(f.config.Listen); err != nil {
		return err
	}
	if err := cmp.Or(f.checkEmptyVariables(), f.checkMoved(), f.checkVoters(), f.mirror.check(),
		checkProfileAddress(f.pprof)); err != nil {
		return err
	}
	for _, text := range f.externalURLs {
		if _, err := web.ParseExternalURL(text); err != nil {
			return cli.Usagef("--external-url: %w", err)
		}
	}
	if insideDir(f.journal, f.config.DataDir) {
		return cli.Usagef("--journal %s: must be outside --data-dir", f.journal)
	}
	if f.clusterKeyFile != "" {
		key, err := readKey(f.clusterKeyFile, f.config.Logger)
		if err != nil {
			return cli.Usagef("--cluster-key-file: %w", err)
		}
		f.config.ClusterKey = key
	}
	return f.checkOffLoopback()
}

// checkMoved sets Config.Moved. The flag names the address that it confirms, so that it confirms no
// later copy of the node if it is left in the configuration.
func (f *serveFlags) checkMoved() error {
	f.config.Moved = f.movedTo != ""
	//fault:moved-confirms-any-address false
	if f.config.Moved && f.movedTo != f.advertised() {
		return cli.Usagef("--moved %s: this node advertises %s. Name that address if the node has moved there and "+
			"its old process has permanently stopped; otherwise remove the setting", f.movedTo, f.advertised())
	}
	return nil
}

func splitListen(address string) (host string, port uint64, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, cli.Usagef("--listen %s: not HOST:PORT", address)
	}
	if port, err = strconv.ParseUint(text, 10, 16); err != nil {
		return "", 0, cli.Usagef("--listen %s: %q is not a port", address, text)
	}
	return host, port, nil
}

// inFlags rewrites a configuration error in terms of flags.
func inFlags(err error) error {
	bad, is := errors.AsType[*cluster.ConfigError](err)
	if !is {
		return err
	}
	wrong := make([]string, len(bad.Fields))
	for i, f := range bad.Fields {
		wrong[i] = strings.TrimSuffix("--"+flagName(f.Field)+" "+f.Value, " ") + ": " +
			strings.ReplaceAll(f.Problem, "Voters", "--voters")
	}
	return cli.Usagef("%s", strings.Join(wrong, "\n"))
}

// flagName returns the flag that sets a field of cluster.Config or server.Config.
func flagName(field string) string {
	switch field {
	case "ID":
		return "node-id"
	case "PolicyFile":
		return "policy"
	case "AuditFile":
		return "audit-log"
	case "ClusterKey":
		return "cluster-key-file"
	}
	var flag strings.Builder
	for i, r := range field {
		if unicode.IsUpper(r) && i > 0 {
			flag.WriteByte('-')
		}
		flag.WriteRune(unicode.ToLower(r))
	}
	return flag.String()
}
