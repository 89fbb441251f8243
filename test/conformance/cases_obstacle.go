package conformance

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// obstaclePoll is how often an ownNode checks whether its obstacle has ended.
	obstaclePoll = 10 * time.Millisecond
	// resumeWaitMillis outlasts a node's report of an obstacle. A library whose resume takes no
	// limit gives up after usualTimeout, so the case makes only one call.
	resumeWaitMillis = 2000
)

// obstacleCases use sentences that no real node says, so a client cannot have them built in.
func obstacleCases() []testCase {
	const section = "Why nothing is granted: "
	return []testCase{
		{name: "obstacle", run: namesObstacle,
			rule: section + "errors have the node's latest sentence, before and during a session, until it ends"},
		{name: "obstacle-resume", run: resumeNamesObstacle, needs: []string{"detach"},
			rule: section + "the error of a resume has the node's sentence"},
		{name: "obstacle-replaced", run: namesReplacementsObstacle,
			rule: section + "errors have the sentence of a node that is not in the client's cluster yet"},
		{name: "obstacle-spare", run: namesMembersObstacle,
			rule: section + "errors have the sentence of a member that a spare has named"},
	}
}

// obstruct makes a node of serveCluster report this status, and execute nothing until unobstruct.
func (n *ownNode) obstruct(now admin.Status) {
	now.ClusterID, now.Node = n.cluster, n.cluster
	n.obstructed.Store(&now)
}

func (n *ownNode) unobstruct() { n.obstructed.Store(nil) }

// awaitUnobstructed reports false if ctx ends first.
func (n *ownNode) awaitUnobstructed(ctx context.Context) bool {
	for n.obstructed.Load() != nil {
		if !wait.For(ctx, nil, obstaclePoll) {
			return false
		}
	}
	return true
}

// failure sends an acquire that no node will execute, and returns its error's message.
func (c *client) failure(r clientdriver.Request) string {
	call := c.begin(r)
	_, code := c.result(call, "unavailable")
	c.t.require(code != "", "acquire %d returned without an error, although no node executed it", call.ID)
	_, err := call.Wait(c.t.ctx)
	return err.Error()
}

// awaitObstacle repeats an acquire, because an early error can precede the node's sentence.
func (c *client) awaitObstacle(r clientdriver.Request, obstacle string) {
	c.t.poll(fmt.Sprintf("an error that says %q", obstacle), func() bool {
		return strings.Contains(c.failure(r), obstacle)
	})
}

func namesObstacle(t *trial) {
	const first, second = "the suite counts sheep (3 left)", "the suite has mislaid its leader: look under the sofa"
	node, brief := t.serveCluster("c1", noFleet), request(briefWaitMillis, "a")
	node.obstruct(admin.Status{Leader: node.cluster, Obstacle: first})
	c := t.client(routed(node))
	c.awaitObstacle(brief, first)

	node.unobstruct()
	c.acquire("b")
	node.obstruct(admin.Status{Obstacle: second})
	c.awaitObstacle(brief, second)

	c.net.setAll(dead)
	t.poll("an error without the sentence of a node that has died", func() bool {
		return !strings.Contains(c.failure(brief), second)
	})
	node.unobstruct()
}

func resumeNamesObstacle(t *trial) {
	const obstacle = "the suite is at lunch"
	node := t.serveCluster("c1", noFleet)
	c := t.client(routed(node))
	ticket := c.detach(c.acquire("a"))
	node.obstruct(admin.Status{Leader: node.cluster, Obstacle: obstacle})
	got := c.failure(clientdriver.Request{Ticket: ticket, WaitMillis: resumeWaitMillis})
	t.expect(strings.Contains(got, obstacle), "got %q instead of an error that says %q", got, obstacle)
	node.unobstruct()
}

func namesReplacementsObstacle(t *trial) {
	const obstacle = "the suite looks for its backup"
	lost, next := t.serveCluster("c1", noFleet), t.serveCluster("c2", noFleet)
	next.obstruct(admin.Status{Leader: next.cluster, AwaitsBackup: true, Obstacle: obstacle})
	c := t.client(routed(lost))
	c.release(c.acquire("a"))
	routed(next)(c.net)
	c.awaitObstacle(request(briefWaitMillis, "a"), obstacle)
	routed(lost)(c.net) // so that the client can close its session
}

func namesMembersObstacle(t *trial) {
	const obstacle = "the suite's members look for their backup"
	spare, member := t.serveCluster("c1", noFleet), t.serveCluster("c1", noFleet)
	member.obstruct(admin.Status{Leader: member.cluster, AwaitsBackup: true, Obstacle: obstacle})
	c := t.client(routed(spare, member, member), knowsOnlyFirst(1, 2), firstIsSpare)
	c.awaitObstacle(request(briefWaitMillis, "a"), obstacle)
	member.unobstruct()
}
