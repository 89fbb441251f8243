package serve

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/mirror"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/host"
)

type mirrorFlags struct{ options mirror.Protocol }

func (f *mirrorFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.options.URL, "mirror", "",
		"mirror locks to the Redis server at `URL` (redis://HOST:PORT/DB); must match on all nodes")
	flags.StringSliceVar(&f.options.Publish, "publish", nil,
		"with --mirror: publish the holders of names that start with `PREFIX,...`; '*' for all")
	flags.StringSliceVar(&f.options.Guard, "guard", nil,
		"with --mirror: make names that start with `PREFIX,...` exclude Redis lock clients too (SET NX PX)")
	flags.DurationVar(&f.options.GuardHold, "guard-hold", 0,
		"how long clients keep guarded locks while Redis is unreachable (default 30s)")
}

func (f *mirrorFlags) check() error {
	o := &f.options
	switch {
	case o.URL == "" && (o.Publish != nil || o.Guard != nil || o.GuardHold != 0):
		return cli.Usagef("--publish, --guard and --guard-hold need --mirror, the URL of a Redis server")
	case o.URL == "":
		return nil
	}
	if err := o.Validate(); err != nil {
		return cli.Usagef("--mirror: %w", err)
	}
	return nil
}

// protocol returns the mirror, or noMirror without --mirror.
func (f *mirrorFlags) protocol() server.Protocol {
	if f.options.URL == "" {
		return noMirror{}
	}
	return f.options
}

// noMirror only warns if the cluster needs a mirror.
type noMirror struct{}

// Start implements server.Protocol.
func (noMirror) Start(_ *transport.Port, h *host.Host) (host.Extension, error) {
	go warnOfNoMirror(h.Node, h.Logger)
	return host.Extension{Mirror: func() (admin.Mirroring, error) {
		if guarded := h.Node.Guarded(); len(guarded) > 0 {
			return admin.Mirroring{}, fmt.Errorf("no --mirror, but the cluster guards %q", guarded)
		}
		return admin.Mirroring{}, nil
	}}, nil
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
