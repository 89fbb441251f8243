//go:build root && external && long

package kubernetes

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

// The guide to recovery, and the phrases that begin its paragraphs.
const (
	fleetGuide   = "../../../docs/reference/fleet.md"
	repairPods   = "**If a release crashes in every pod"
	rollBack     = "**Then roll back"
	recoverFleet = "**If the fleet has no leader now"
	startOver    = "**Or start over"
)

// commands returns the commands of one paragraph of the guide.
func (t *trial) commands(paragraph string) (script string) {
	t.Helper()
	for _, block := range markdown.Read(t.T, fleetGuide).Section("On Kubernetes").Blocks() {
		if strings.HasPrefix(block.Intro, paragraph) {
			script += block.Code
		}
	}
	require.NotEmpty(t, script, "no commands follow "+paragraph)
	return script
}

// shell runs commands that must succeed, and logs and returns their output.
func (t *trial) shell(what, script string) string {
	t.Helper()
	o := &operator{t.T, t.TempDir()}
	out := o.timed(what, script)
	t.Log(out)
	return out
}

func (t *trial) follow(paragraph string) {
	t.Helper()
	t.shell(paragraph, t.commands(paragraph))
}

// recoverAsPlanned runs the guide's dry run, and then the command that it advises.
func (t *trial) recoverAsPlanned() {
	t.Helper()
	script := t.commands(recoverFleet)
	plan := t.shell(recoverFleet, script)
	advice := regexp.MustCompile(`repeat this command without --dry-run(?:, and with( --dead \S+))?`).FindStringSubmatch(plan)
	require.NotNil(t, advice, "the dry run advises no command")
	t.shell("lockd fleet recover"+advice[1], strings.Replace(script, " --dry-run", advice[1], 1))
}

// crashAndRepair keeps the logs, and so the cluster.
func (t *trial) crashAndRepair() {
	t.crashEverywhere()
	t.follow(repairPods)
	t.follow(rollBack)
}

// crashAndRecover rolls back without a repair, which deletes every log.
func (t *trial) crashAndRecover() {
	t.crashEverywhere()
	t.follow(rollBack)
	t.requireQuorumLoss()
	t.recoverAsPlanned()
}

// crashEverywhere rolls out a release, and then sends every pod into a crash loop. Only one runs
// between its crashes. It tells new pods of the cluster, but has no quorum to hand them the votes.
func (t *trial) crashEverywhere() {
	t.kubectl("set", "image", deployment, "billing=localhost/fragile:1")
	settle(t.T)
	lifetimes := []string{"0s", "0s", "20s"}
	for i, p := range pods(t.T) {
		_, err := request(http.MethodPost, "http://"+p.Status.PodIP+":8081/crash/"+lifetimes[i], 10*time.Second)
		require.NoError(t, err)
	}
	await(t.T, func(pods []pod) error {
		if slices.ContainsFunc(pods, func(p pod) bool { return !p.hasRestarted() }) {
			return fmt.Errorf("the pods %v have not all crashed", names(pods))
		}
		return nil
	})
	t.requireQuorumLoss()
	t.healthySince = time.Now().Add(unreadyMax)
}

// loseTwoAndRecover restores the third voter's log.
func (t *trial) loseTwoAndRecover() {
	t.loseTwo()
	t.recoverAsPlanned()
}

// loseTwoAndStartOver stops a voter that cannot hand over its vote, and replicas that wait for it.
func (t *trial) loseTwoAndStartOver() {
	t.loseTwo()
	t.checkPrices() // the guide's commands then stop every pod
	t.follow(startOver)
	t.healthySince = time.Now().Add(unreadyMax)
}

// loseTwo destroys two voters, which are frozen so that they cannot hand over their votes. The
// third tells their replacements of the cluster.
func (t *trial) loseTwo() {
	lost := pods(t.T)[:2]
	for _, p := range lost {
		id := strings.TrimPrefix(p.Status.ContainerStatuses[0].ContainerID, "containerd://")
		kit.Run(t, "ctr", "tasks", "kill", "--signal=SIGSTOP", id)
	}
	t.kubectl(append([]string{"delete", "pod", "--force"}, names(lost)...)...)
	t.requireQuorumLoss()
	t.kubectl("rollout", "status", deployment, fmt.Sprint("--timeout=", stuckAfter))
}

// forceAll gives the replicas two seconds to leave. Their successors form a new cluster by
// themselves, unless one has started in time to learn of the old one.
func (t *trial) forceAll() {
	t.deleteAll("--force")
	t.kubectl("rollout", "status", deployment, fmt.Sprint("--timeout=", stuckAfter))
	if t.hasLostQuorum() {
		t.recoverAsPlanned()
	}
}

func (t *trial) requireQuorumLoss() {
	t.Helper()
	require.True(t, t.hasLostQuorum(), "the fleet grants locks; want it to need a person")
}

// hasLostQuorum waits until a pod asks for a recovery, or is granted a lock.
func (t *trial) hasLostQuorum() (lost bool) {
	t.Helper()
	await(t.T, func(pods []pod) error {
		for _, p := range slices.DeleteFunc(pods, func(p pod) bool { return !p.isRunning() }) {
			status, _ := p.status() // empty if the pod has just crashed
			if lost = strings.Contains(status.Waiting, "lost quorum"); lost {
				t.Logf("%s: %s", p.Metadata.Name, status.Waiting)
				return nil
			}
			if _, err := request(http.MethodPost, p.url()+"/invoices/17", time.Second); err == nil {
				return nil
			}
		}
		return errors.New("no pod is granted a lock, and none asks for a recovery")
	})
	return lost
}
