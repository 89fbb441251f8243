package serve

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/lockd/internal/cli"
	"github.com/lockd-io/lockd/internal/serving/mirror"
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

// startMirror mirrors locks to Redis until the server is closed. Without a URL, it only warns if
// the cluster needs a mirror.
func (s *server) startMirror(o mirror.Options) error {
	if o.URL == "" {
		go s.warnOfNoMirror()
		return nil
	}
	o.Logger = s.log
	o.Follow = func() (mirror.Changes, error) { return s.node.Follow(0) }
	m, err := mirror.Start(s.node, o)
	if err != nil {
		return err
	}
	s.mirror.Store(m)
	return nil
}

// stopMirror stops the mirror, if there is one. The next leader takes over.
func (s *server) stopMirror() error {
	if m := s.mirror.Swap(nil); m != nil {
		return m.Close()
	}
	return nil
}

// warnOfNoMirror logs an error whenever this node becomes leader and cannot grant guarded names. It
// returns when the node stops.
func (s *server) warnOfNoMirror() {
	for {
		changed := s.node.LeaderChanges()
		if s.node.WaitReady(context.Background()) != nil { // a new leader might not have applied all entries yet
			return
		}
		if guarded := s.node.Guarded(); len(guarded) > 0 && s.node.Metrics().Leader {
			s.log.Error("the leader (this node) has no --mirror, so guarded names cannot be granted: "+
				"restart it with --mirror and --guard, or with --mirror alone to stop guarding them", "guarded", guarded)
		}
		select {
		case <-changed:
		case <-s.node.Done():
			return
		}
	}
}
