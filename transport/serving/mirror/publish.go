package mirror

import (
	"context"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// publish writes the holders of the names. After an error it can be retried with the same names.
func (m *Mirror) publish(ctx context.Context, names map[string]mark) error {
	notices := make([]notice, 0, len(names))
	for name := range names {
		v, err := m.node.Inspect(ctx, backend.Query{Name: name, Stale: true})
		if err != nil {
			return err
		}
		n := notice{name: name, index: v.Index, holders: v.Locks[0].Holds}
		for _, h := range v.Locks[0].Holders {
			if h.Token > n.token {
				n.token = h.Token
				n.label = h.Label
				n.owner, _ = admin.OwnerOf(&h)
			}
		}
		notices = append(notices, n)
	}
	written, err := m.server.publish(ctx, notices)
	m.counters.published.Add(uint64(written))
	return err
}
