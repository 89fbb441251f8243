package wholecluster

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// A plannedStop is what an operator does while a step's faults last.
type plannedStop struct {
	event         // stop or crash, if ok-to-stop allows it
	askedNode int // the node that the operator reaches
}

// operate runs doctor, and stops a node if the cluster says that it can do without.
func (w *world) operate(stop *plannedStop) {
	w.checkTolerance(max(w.plan.scaled(stallTrial), w.plan.ttl())) // what the faults have cost must be over
	asked := w.nodes[stop.askedNode]
	if asked.Supervisor == nil {
		return
	}
	if limit := w.plan.limit(silentLimit); w.busy.overdue() > limit {
		findings := w.doctor(asked)
		w.logf("grants have stopped, and doctor has %d findings", len(findings))
		assert.False(w.t, len(findings) == 0 && w.busy.overdue() > limit, "doctor is content")
	}
	target := w.target(stop.event)
	verdict := w.okToStop(asked, target)
	w.logf("%s is asked whether %s can stop: %t %q", asked.id, target.id, verdict.OK, verdict.Reasons)
	if !verdict.OK {
		return
	}
	w.busy.takeGap()
	_ = w.takeErrors()  // the faults may have cost locks, but the stop must not
	w.excuse(target.id) // a replica with faulty links might not learn that it has left
	stop.begin(w, target)
	w.sendLarge()
	w.sleep(stop.pause)
	w.awaitGrant("an allowed stop has ended the grants")
	w.recordCost(grayKind, mtuLimit)
}

// checkTolerance lets time pass. A fleet must then not count on a voter that has not even applied
// what its leader had halfway through.
func (w *world) checkTolerance(after time.Duration) {
	time.Sleep(after / 2)
	leader := w.leader()
	if leader == nil || !w.plan.fleet {
		time.Sleep(after / 2)
		return
	}
	earlier := leader.status()
	time.Sleep(after / 2)
	status, voters, current := leader.status(), 0, 0
	for _, m := range status.Nodes {
		if m.Voter {
			voters++
			if w.node(m.ID).status().AppliedIndex >= earlier.AppliedIndex {
				current++
			}
		}
	}
	if status.Term == earlier.Term && status.Fleet != nil {
		assert.LessOrEqual(w.t, status.Fleet.Tolerates, max(0, current-(voters/2+1)), "the failures that the fleet tolerates")
	}
}

// checkContent ensures that doctor and ok-to-stop do not pass their checks by always objecting.
func (w *world) checkContent() {
	leader := w.leader()
	assert.Empty(w.t, w.doctor(leader))
	assert.Empty(w.t, w.okToStop(leader, leader).Reasons)
}

// doctor returns the findings that lockd doctor would get from a node.
func (w *world) doctor(asked *node) []diagnose.Finding {
	var response diagnose.FindingsResponse
	if problem := w.get(asked, "/v1/findings", &response); problem != "" {
		return []diagnose.Finding{{Problem: problem}}
	}
	return slices.DeleteFunc(response.Findings, func(f diagnose.Finding) bool {
		return f.Check == "open-files" || !f.AffectsHealth() // these are about this test's host and clients
	})
}

func (w *world) okToStop(asked, target *node) (verdict admin.StopVerdict) {
	if problem := w.get(asked, "/v1/members/"+target.id+"/ok-to-stop", &verdict); problem != "" {
		verdict.Reasons = []string{problem}
	}
	return verdict
}

// get decodes a node's response, or returns its error message.
func (w *world) get(n *node, path string, response any) (problem string) {
	page := httptest.NewRecorder()
	n.Server().Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
	if page.Code != http.StatusOK {
		return page.Body.String()
	}
	require.NoError(w.t, json.Unmarshal(page.Body.Bytes(), response))
	return ""
}

// The followers reach the leader, but not each other.
//
//fault:broken-links-ignored
func TestLeaderIsNeededWithoutALinkBetweenTheFollowers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, threeNodes)
		followers := w.others(w.leader())
		w.disconnect(followers[0].host, followers[1].host)
		w.operate(&plannedStop{event: event{fault: gracefulStop, atLeader: true, pause: lockapi.DefaultTTL}})
		assert.NotEmpty(t, w.doctor(followers[0]))
	})
}
