package wire

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

func linkMessage(l api.Link) *lockdv1.Link {
	return &lockdv1.Link{
		Name: l.Name, Mode: lockdv1.Mode(l.Mode), Waiter: partyMessage(l.Waiter), Blocker: partyMessage(l.Blocker),
		Has: lockdv1.Mode(l.Has), Waits: l.Waits,
	}
}

func linkOf(m *lockdv1.Link) api.Link {
	return api.Link{
		Name: m.GetName(), Mode: api.Mode(m.GetMode()), Waiter: partyOf(m.GetWaiter()), Blocker: partyOf(m.GetBlocker()),
		Has: api.Mode(m.GetHas()), Waits: m.GetWaits(),
	}
}

func partyMessage(p api.Party) *lockdv1.Party {
	return &lockdv1.Party{Session: uint64(p.Session), Label: p.Label, Owner: p.Owner}
}

func partyOf(m *lockdv1.Party) api.Party {
	return api.Party{Session: api.SessionID(m.GetSession()), Label: m.GetLabel(), Owner: m.GetOwner()}
}

// ClusterKey is the gRPC metadata key for the ID of the client's cluster. A node of another cluster
// rejects the call, or a stream's commands. In a watch's response, it names the node's cluster.
const ClusterKey = "lockd-cluster"
