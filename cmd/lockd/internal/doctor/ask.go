package doctor

import (
	"context"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// answerTimeout is how long a node may take to answer. One that is well needs a round trip.
const answerTimeout = 2 * time.Second

// nodes can be asked one by one. The backend of a cluster can.
type nodes interface {
	// Status is that of the node which the backend uses: of the leader, if there is one.
	Status(context.Context) (admin.Status, error)
	StatusAt(ctx context.Context, address string) (admin.Status, error)
}

// A cluster is what its nodes have said.
type cluster struct {
	admin.Status // as the leader sees it or, without one, the node that has answered
	nodes        []*node
}

// A node is a member, and what it has said itself.
type node struct {
	admin.NodeStatus
	err           error // why it has not answered
	before, after look
}

// A look is an answer, and between which two moments it was given.
type look struct {
	admin.Status
	asked, answered time.Time
}

// ask asks all members, and again after a while.
func ask(ctx context.Context, all nodes, interval time.Duration) (*cluster, error) {
	s, err := all.Status(ctx)
	if err != nil {
		return nil, err
	}
	c := &cluster{Status: s}
	if len(s.Nodes) == 0 { // it is no member yet, and says what it waits for
		c.nodes = []*node{{NodeStatus: admin.NodeStatus{ID: s.Node}, after: look{Status: s}}}
	}
	var asking sync.WaitGroup
	for _, member := range s.Nodes {
		n := &node{NodeStatus: member}
		c.nodes = append(c.nodes, n)
		asking.Go(func() {
			if n.before, n.err = lookAt(ctx, all, n.Address); n.err != nil {
				return
			}
			wait.For(ctx, nil, interval)
			n.after, n.err = lookAt(ctx, all, n.Address)
		})
	}
	asking.Wait()
	return c, ctx.Err()
}

func lookAt(ctx context.Context, all nodes, address string) (l look, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	l.asked = time.Now()
	l.Status, err = all.StatusAt(ctx, address)
	l.answered = time.Now()
	return l, err
}
