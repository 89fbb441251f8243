package serve

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/transport/certs"
)

type serveFlags struct {
	config       cluster.Config
	keyFile      string
	insecure     bool
	tls          certs.Files
	pprof        string // address; "" serves no profiles
	journal      string // file; "" writes none
	log          logFlags
	mirror       mirrorFlags
	passwordFile string // of Redis clients; "" is none
	access       accessFlags
	asks         bool // whether the node that runs is ready, instead of running one
}

func Command() *cobra.Command {
	var f serveFlags
	command := &cobra.Command{
		Use:   "serve --node-id ID --data-dir DIR --listen HOST:PORT",
		Short: "Run one node of a cluster",
		Long: `serve runs one node. A cluster of three nodes survives the loss of one, a cluster of
five the loss of two. All protocols use the same port; --join takes that port, too.

It prints "ready node=ID listen=HOST:PORT" when it has caught up with the leader. On
SIGTERM, SIGINT or SIGHUP it transfers the leadership, lets its clients move to other
nodes, and stops; it remains a member of the cluster. Signals that are ignored when it
starts, as under nohup, stay ignored. A node that stops because of an error exits with
70 and says why.

An address other than loopback needs --gossip-key-file, with a key that all nodes share:
at least 16 random bytes, for example from "openssl rand -base64 32". It also needs TLS:
--tls-ca, --tls-cert and --tls-key, with files from "lockd cert" or your own authority.
All protocols of the port are then encrypted, for nodes and clients. Changed files are
read again by themselves. --insecure does without TLS, in a network that you trust.
--join may include the node itself, so that it can be the same on all nodes.

A member is tied to the address that it advertises, so that a copy of its data
directory cannot vote, too. If that is a DNS name, its IP address may change. Otherwise,
to move a member, start it once with --moved at its new address. Do so only if the
process at the old address is gone for good: if not, there can be two leaders.

Every flag can also be set as LOCKD_* in the environment or as a key of the YAML file.`,
		Example: `  # on each of three machines, with its own id and address
  lockd serve --node-id n1 --data-dir /var/lib/lockd --listen 10.0.0.1:7600 \
    --join 10.0.0.1:7600,10.0.0.2:7600,10.0.0.3:7600 --bootstrap-expect 3 \
    --gossip-key-file /etc/lockd/key --tls-ca /etc/lockd/ca.pem \
    --tls-cert /etc/lockd/cert.pem --tls-key /etc/lockd/key.pem

  lockd serve --config /etc/lockd/lockd.yaml`,
		RunE: func(command *cobra.Command, _ []string) error {
			return cli.WithExitCode(serve(command, &f))
		},
	}
	flags := command.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.config.ID, "node-id", "", "name of the node, unique in its cluster; it cannot be changed")
	flags.StringVar(&f.config.DataDir, "data-dir", "", "data directory of this node alone, empty or missing at first; its mode becomes 0700")
	flags.StringVar(&f.config.Listen, "listen", "", "listen on `HOST:PORT`")
	flags.StringVar(&f.config.Advertise, "advertise", "", "nodes and clients connect to `HOST:PORT` (default: --listen)")
	flags.StringSliceVar(&f.config.Join, "join", nil, "find other nodes at `HOST:PORT,...`; one that answers is enough")
	flags.IntVar(&f.config.BootstrapExpect, "bootstrap-expect", 0, "form a new cluster of this many empty nodes")
	flags.BoolVar(&f.config.BootstrapAlone, "bootstrap-alone", false, "with --bootstrap-expect 1: form the cluster even if nodes in --join do not answer")
	flags.BoolVar(&f.config.AwaitBackup, "await-backup", false, "the new cluster takes the place of a lost one: it grants nothing before its backup was restored (see lockd snapshot restore)")
	flags.BoolVar(&f.config.AutoFinalize, "auto-finalize", false, "end an upgrade of the cluster as soon as all nodes run this version (see lockd upgrade)")
	flags.BoolVar(&f.config.Moved, "moved", false, "this member has a new address, and its process at the old one is gone for good")
	flags.DurationVar(&f.config.ReplaceDeadAfter, "replace-dead-after", 0, "replace a voter that is dead for this long, if there is a spare: a member without a vote (default: never)")
	flags.StringVar(&f.keyFile, "gossip-key-file", "", "file with the key that all nodes share")
	f.addTLS(flags)
	flags.BoolVar(&f.config.NoGossip, "no-gossip", false, "do not use gossip, which needs the next port (PORT+1): find nodes only by --join")
	flags.StringVar(&f.pprof, "pprof", "", "serve profiles of this process on `HOST:PORT`, which must be loopback")
	flags.String("config", "", "read flags from a YAML `FILE`")
	flags.BoolVar(&f.asks, "probe", false, "run nothing: ask the node that runs here with the same settings whether it is ready, and exit with 69 if not")
	flags.DurationVar(&f.config.HeartbeatTimeout, "heartbeat-timeout", 0,
		"nodes elect another leader after this time without a heartbeat; the same on all nodes (default 700ms)")
	flags.Int64Var(&f.config.SnapshotBytes, "snapshot-bytes", 0, "bytes of log between snapshots (default 64 MiB)")
	flags.DurationVar(&f.config.SnapshotInterval, "snapshot-interval", 0, "take a snapshot at least this often if anything has changed")
	flags.Uint64Var(&f.config.TrailingLogs, "trailing-logs", 0, "log entries to keep after a snapshot (default 1024)")
	flags.StringVar(&f.journal, "journal", "", "append a hash of each state to this `FILE`, outside --data-dir, to compare nodes")
	flags.StringVar(&f.passwordFile, "redis-password-file", "", "Redis clients must know the password in `FILE` (other protocols do not ask for it)")
	f.access.add(flags)
	f.mirror.add(flags)
	f.log.add(command, "info")
	return command
}

// check checks the flags as far as cluster.Open does not.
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
	if err := f.mirror.check(); err != nil {
		return err
	}
	f.config.Guard = f.mirror.options.Guard
	if f.access.policy != "" && f.passwordFile != "" {
		return cli.Usagef("with --policy, the password of Redis clients is a token of an identity there, not in --redis-password-file: "+
			"lockd token %s prints its hash", f.passwordFile)
	}
	if insideDir(f.journal, f.config.DataDir) {
		return cli.Usagef("--journal %s: must be outside --data-dir", f.journal)
	}
	if f.keyFile != "" {
		key, err := readKey(f.keyFile, f.config.Logger)
		if err != nil {
			return cli.Usagef("--gossip-key-file: %w", err)
		}
		f.config.ClusterKey = key
	}
	return f.checkOffLoopback()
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

// inFlags turns the error of a bad configuration into one that names the flags.
func inFlags(err error) error {
	bad, is := errors.AsType[*cluster.ConfigError](err)
	if !is {
		return err
	}
	wrong := make([]string, len(bad.Fields))
	for i, f := range bad.Fields {
		wrong[i] = strings.TrimSuffix("--"+flagOf(f.Field)+" "+f.Value, " ") + ": " + f.Problem
	}
	return cli.Usagef("%s", strings.Join(wrong, "\n"))
}

// flagOf is the flag that sets a field of cluster.Config.
func flagOf(field string) string {
	switch field {
	case "ID":
		return "node-id"
	case "ClusterKey":
		return "gossip-key-file"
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
