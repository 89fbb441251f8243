//go:build linux

package suite

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
)

const thirdPartyClients = "jepsen/internal/clients/thirdparty"

// resp has Redis clients that send each command to a random node. They poll instead of queueing.
func resp() cluster {
	return cluster{clients: thirdParty{"-protocol", "resp", "-ttl", "1s"}, nodeSessions: true}
}

// etcd has etcd's Go library, with keep-alives and queues, and as many native clients on the same
// names. 2s is etcd's minimum TTL.
func etcd() cluster {
	return cluster{clients: thirdParty{"-protocol", "etcd", "-native", "-ttl", "2s"}, nodeSessions: true}
}

// thirdParty is clients that speak another service's protocol: the command thirdparty, with these
// flags.
type thirdParty []string

func (flags thirdParty) start(ctx context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	path, err := t.Build(ctx, thirdPartyClients)
	if err != nil {
		return nil, err
	}
	args := []string{
		path, "-addresses", t.Rig.Endpoints(), "-seed", fmt.Sprint(t.Seed), "-time", t.clientsTime(), "-clients", "8",
	}
	began := time.Now()
	p, err := t.startProgram("the clients", t.Rig.Command(context.Background(), append(args, flags...)...))
	if err != nil {
		return nil, err
	}
	return func() (*jepsen.Result, error) {
		records, err := p.stop()
		if err != nil {
			return nil, err
		}
		h, err := history.Load(records)
		if err != nil {
			t.Doubt("the clients' history is invalid: %v", err)
		}
		result := jepsen.Check(h, t.searchLimit())
		result.Began = began
		result.Expired = 0 // each lock is a session here, and none is ever closed
		return result, nil
	}, nil
}
