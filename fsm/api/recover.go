package api

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A Past describes the clusters that this one replaces.
type Past struct {
	// Clusters lists their IDs, most recent first. Their clients may use this cluster instead.
	Clusters []string
}

func (p Past) valid() bool {
	tooLong := func(id string) bool { return len(id) > codec.ClusterSizeMax }
	return len(p.Clusters) <= codec.ClustersMax && !slices.ContainsFunc(p.Clusters, tooLong)
}

// PastOrZero returns *c.Past, or the zero value if that is nil.
func (c *Command) PastOrZero() (p Past) {
	if c.Past != nil {
		p = *c.Past
	}
	return p
}

// AwaitsBackup reports whether an OpRecover only stops the cluster until a recovery.
func (c *Command) AwaitsBackup() bool { return c.Floor == 0 }

func (c *Command) codePast(x *codec.Coder[string]) {
	p := c.PastOrZero()
	codec.Texts(x, &p.Clusters, codec.ClustersMax, codec.ClusterSizeMax)
	if x.Reads {
		c.Past = &p
	}
}
