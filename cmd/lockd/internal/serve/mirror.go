package serve

import (
	"context"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/mirror"
)

type mirrorFlags struct{ options mirror.Options }

func (f *mirrorFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.options.URL, "mirror", "",
		"mirror locks to the Redis server at `URL` (redis://HOST:PORT/DB); must match on all nodes")
	flags.StringSliceVar(&f.options.Publish, "publish", nil,
		"with --mirror: publish the holders of names that start with `PREFIX,...`")
	flags.StringSliceVar(&f.options.Guard, "guard", nil,
		"with --mirror: make names that start with `PREFIX,...` exclude Redis lock clients too (SET NX PX)")
	flags.DurationVar(&f.options.Hold, "guard-hold", 0,
		"how long clients keep guarded locks while Redis is unreachable (default 30s)")
}

func (f *mirrorFlags) check() error {
	o := &f.options
	switch {
	case o.URL == "" && (o.Publish != nil || o.Guard != nil || o.Hold != 0):
		return cli.Usagef("--publish, --guard and --guard-hold need --mirror, the URL of a Redis server")
	case o.URL == "":
		return nil
	}
	if err := o.Check(); err != nil {
		return cli.Usagef("--mirror: %w", err)
	}
	return nil
}

// Start implements server.Protocol: it mirrors locks to Redis until the server stops. Without a
// URL, it only warns if the cluster needs a mirror.
func (f *mirrorFlags) Start(_ *transport.Port, h *host.Host) (host.Extension, error) {
	o := f.options
	if o.URL == "" {
		go warnOfNoMirror(h.Node, h.Logger)
		return host.Extension{}, nil
	}
	o.Logger = h.Logger
	o.Follow = func() (mirror.Changes, error) { return h.Node.Follow(0) }
	m, err := mirror.Start(h.Node, o)
	if err != nil {
		return host.Extension{}, err
	}
	return host.Extension{Metrics: func() any { return m.Metrics() }, Close: m.Close}, nil
}

// warnOfNoMirror logs an error whenever this node becomes leader and cannot grant guarded names. It
// returns when the node stops.
func warnOfNoMirror(node serving.Node, logger *slog.Logger) {
	for {
		changed := node.LeaderChanges()
		if node.WaitHealthy(context.Background()) != nil { // a new leader might not have applied all entries yet
			return
		}
		if guarded := node.Guarded(); len(guarded) > 0 && leads(node) {
			logger.Error("the leader (this node) has no --mirror, so guarded names cannot be granted: "+
				"restart it with --mirror and --guard, or with --mirror alone to stop guarding them", "guarded", guarded)
		}
		select {
		case <-changed:
		case <-node.Done():
			return
		}
	}
}

// leads reports whether a node is the leader.
func leads(node serving.Node) bool {
	status, err := node.Status(context.Background())
	return err == nil && status.Leader == status.Node
}
