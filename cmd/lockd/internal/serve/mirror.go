package serve

import (
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/transport/mirror"
)

type mirrorFlags struct{ options mirror.Protocol }

func (f *mirrorFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.options.URL, "mirror", "",
		"mirror locks to the Redis server at `URL` (redis://HOST:PORT/DB); must match on all nodes")
	flags.StringSliceVar(&f.options.Publish, "publish", nil,
		"with --mirror: publish the holders of names that start with `PREFIX,...`; '*' for all")
	flags.Lookup("publish").Annotations = map[string][]string{cli.ListsNames: {}}
}

func (f *mirrorFlags) check() error {
	o := &f.options
	switch {
	case o.URL == "" && o.Publish != nil:
		return cli.Usagef("--publish needs --mirror, the URL of a Redis server")
	case o.URL == "":
		return nil
	case len(o.Publish) == 0:
		return cli.Usagef("--mirror needs --publish, the prefixes of the names to publish ('*' for all)")
	}
	if err := o.Validate(); err != nil {
		return cli.Usagef("--mirror: %w", err)
	}
	return nil
}
