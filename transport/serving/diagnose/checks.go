package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/docs"
)

// A Check detects one kind of problem.
type Check struct {
	Name     string
	Severity Severity
	About    string // for help texts

	onNode func(*Survey) []Finding
	// onClient is for problems that only a client can observe. See AddProbes.
	onClient func(*Probe) (problem, remedy string)
}

// Checks returns all checks, most severe first.
func Checks() []Check {
	return []Check{
		{"quorum", Critical, "the cluster has no quorum, or no leader", ofCluster(noQuorum), nil},
		{"stall", Critical, "commands wait, but nothing is committed", ofCluster(stall), nil},
		{"rival", Critical, "a second cluster can grant the same locks", ofNodes(rival), nil},
		{"readiness", Critical, "a node is not ready, or its state may have diverged", ofNodes(notReady), nil},
		{"disk", Critical, "a disk is full or nearly full", ofNodes(diskFull), nil},
		{"snapshot", Warning, "a bug makes a node's snapshots unrestorable", ofNodes(unrestorable), nil},
		{"slow-disk", Warning, "a disk is much slower than the other nodes' disks", ofNodes(slowDisk), nil},
		{"slow-network", Warning, "packets are lost, or the leader is far from the other voters", slowNetwork, nil},
		{overloadCheck, Warning, "a node has recently been flooded with connections", ofNodes(overloaded), nil},
		{"certificate", Warning, "a node's certificate expires soon, or has expired", ofNodes(expiringCertificate), nil},
		{ClientCertificate, Warning, "a client's certificate expires soon, or has expired", expiringClients, nil},
		{"invalid-file", Warning, "a file that a node reads at its next start is invalid", ofNodes(invalidFile), nil},
		{"data-dir", Warning, "a member has restarted with an empty data directory", nil, emptied},
		{"join", Warning, "a node that loses its disk could form a second cluster", ofNodes(fewSeeds), nil},
		{"mirror", Warning, "locks cannot be mirrored to Redis", mirrorProblems, nil},
		{"down", Warning, "a node is down", ofCluster(nodesDown), nil},
		{"redundancy", Warning, "voters are too few, or cannot connect to each other", redundancy, nil},
		{"fleet", Warning, "a replica cannot vote, or discovery does not match the replicas", fleetProblems, nil},
		{addressCheck, Warning, "a running node is unreachable from this machine", nil, unreachable},
		{"size", Warning, "sessions, locks, waiters or keys are near their limit", ofCluster(nearLimit), nil},
		{quotaCheck, Warning, "a client has nearly used up one of its quotas", nearQuotas, nil},
		{"policy", Warning, "nodes have different access policies", ofCluster(policiesDiffer), accessDenied},
		{"lag", Warning, "a node lags behind the leader", ofNodes(lagging), nil},
		{"clock", Warning, "a node's clock drifts from this machine's", nil, clockDrift},
		{"token-floor", Warning, "a wall clock is wrong, or tokens are ahead of the clock", wrongClocks, nil},
		{StuckLock, Warning, "a lock is held for over a minute, and its waiters give up", stuckLocks, nil},
		{"restored-hold", Warning, "a hold from a backup never expires, and might be obsolete", unconfirmedHolds, nil},
		{"open-files", Warning, "a low open file limit restricts a node's clients", ofNodes(fewDescriptors), nil},
		{"version", Warning, "an upgrade is unfinished", ofCluster(unfinishedUpgrade), nil},
		{"job", Warning, "a job's ticks arrive, but are rejected or turned away", refusedTicks, nil},
		{"time-zone", Warning, "a node and a job's hosts have different zone databases", staleZones, nil},
	}
}

// ofCluster adapts a check of the whole cluster. An empty problem means that the check passed.
func ofCluster(check func(*Survey) (problem, remedy string)) func(*Survey) []Finding {
	return func(s *Survey) []Finding {
		if problem, remedy := check(s); problem != "" {
			return []Finding{{Problem: problem, Remedy: remedy}}
		}
		return nil
	}
}

// ofNodes adapts a check that runs once for every node that responded.
func ofNodes(check func(*Survey, *Member) (problem, remedy string)) func(*Survey) []Finding {
	return func(s *Survey) (all []Finding) {
		for _, m := range s.responders() {
			if problem, remedy := check(s, m); problem != "" {
				all = append(all, Finding{Node: m.ID, Problem: problem, Remedy: remedy})
			}
		}
		return all
	}
}

func noQuorum(s *Survey) (problem, remedy string) {
	switch voters, alive := s.voters(); {
	case voters == 0: // not in a cluster yet; notReady reports why
	case alive <= voters/2:
		remedy = "start them; if that is impossible, see " +
			docs.At + "docs/operate/runbook.md#recover-from-quorum-loss"
		if s.isFleet() {
			remedy = "bring them back; if the voters are gone for good, run lockd fleet recover --dry-run"
		}
		// A minority cannot tell whether the other nodes are down, or are working without it.
		return fmt.Sprintf("no quorum: %s reaches %d of %d voters, so it cannot grant, release or expire locks",
				s.status.Node, alive, voters),
			"first ask " + s.down() + " directly: if they have a leader, repair the network to " + s.status.Node +
				". If they are down, " + remedy
	case s.status.Leader == "":
		return "no leader, although a quorum of voters is alive; locks are not granted or released",
			"if this lasts more than a few seconds, check the logs and the network between the nodes"
	}
	return "", ""
}

// stallMin is the wait for a commit that is a finding. An examination's test command waits longer.
const stallMin = 2 * time.Second

func stall(s *Survey) (problem, remedy string) {
	var ids []string
	var longest time.Duration
	for _, m := range s.responders() {
		// A node that waits for a restore, for example, is reported by notReady.
		if waited := m.Health.CommitWait; waited >= stallMin && m.Health.Waiting == "" {
			ids, longest = append(ids, m.ID), max(longest, waited)
		}
	}
	if p, _ := noQuorum(s); p != "" || ids == nil {
		return "", ""
	}
	return fmt.Sprintf("commands have waited at %s for %v without any commit, although %s leads",
			strings.Join(ids, ", "), longest.Truncate(time.Second), s.status.Leader),
		"check the voters' disks, and whether the network between the nodes passes large packets (MTU)"
}

func rival(s *Survey, m *Member) (problem, remedy string) {
	if s.isFleet() {
		return m.Health.Rival, "the fleet ends one of them by itself; find out why discovery did not list all replicas " +
			"(" + docs.At + "docs/reference/fleet.md#two-clusters)"
	}
	return m.Health.Rival, "stop one cluster and its clients, and empty its data directories; if both are intended, " +
		"separate them (" + docs.At + "docs/operate/runbook.md#stop-a-second-cluster)"
}

func notReady(s *Survey, m *Member) (problem, remedy string) {
	c := &m.Health.Condition
	if p, _ := noQuorum(s); p != "" {
		return "", "" // it is the cause
	}
	switch {
	case !slices.Contains([]string{"", c.Disk, c.Certificate, c.Files}, m.Health.Waiting): // those have checks
		problem = m.Health.Waiting
	case c.Disk == "" && !m.Health.Leaving && m.Health.CommitWait < stallMin:
		problem = m.Health.Unready
	}
	return problem, "see the node's log for details"
}

func diskFull(_ *Survey, m *Member) (problem, remedy string) {
	return m.Health.Condition.Disk, "free up space on the disk that holds the data directory"
}

func unrestorable(_ *Survey, m *Member) (problem, remedy string) {
	return m.Health.Condition.Snapshot, "the node has kept its log, which grows, and backups fail; keep every data " +
		"directory, report this message, and see " + docs.At + "docs/operate/runbook.md#recover-from-a-bug"
}

func slowDisk(s *Survey, m *Member) (problem, remedy string) {
	const slowMin, slowFactor = 100 * time.Millisecond, 4 // most writes take under 20 ms
	own := m.Health.Condition.WriteTime
	fastest := own
	for _, other := range s.responders() {
		fastest = min(fastest, cmp.Or(other.Health.Condition.WriteTime, own)) // 0 is unknown
	}
	if own < slowMin || own < slowFactor*fastest {
		return "", ""
	}
	return fmt.Sprintf("slow disk: a log write takes %v, compared with %v on the fastest node",
			own.Round(time.Millisecond), fastest.Round(time.Millisecond/10)),
		"check what else uses that disk, or move the data directory to a faster one"
}

func overloaded(_ *Survey, m *Member) (problem, remedy string) {
	return m.Health.Overload, "if another node had just stopped, give the nodes more CPU; otherwise find the clients " +
		"that keep connecting (" + docs.At + "docs/operate/runbook.md#a-node-is-flooded-with-connections)"
}

func expiringCertificate(_ *Survey, m *Member) (problem, remedy string) {
	return m.Health.Condition.Certificate, "issue new certificates and replace the files; the node reloads them"
}

func invalidFile(_ *Survey, m *Member) (problem, remedy string) {
	return m.Health.Condition.Files, "fix this before the node restarts"
}

func fewSeeds(_ *Survey, m *Member) (problem, remedy string) {
	return m.Health.Join, "remove bootstrap-expect and bootstrap-alone, or list each voter's " +
		"advertised address in join; then restart the node"
}

func nodesDown(s *Survey) (problem, remedy string) {
	voters, alive := s.voters()
	if s.down() == "" || voters > 0 && alive <= voters/2 { // noQuorum lists them
		return "", ""
	}
	problem = "no response from " + s.down()
	if alive-1 <= voters/2 {
		problem += "; if one more voter fails, the cluster loses quorum"
	}
	if s.isFleet() {
		return problem, "the fleet replaces a silent member by itself; if this lasts, start another replica"
	}
	return problem, "restart or replace the node (lockd members replace --help)"
}

// nearLimit reports only once, because every node has the same state.
func nearLimit(s *Survey) (problem, remedy string) {
	for _, m := range s.responders() {
		problem = cmp.Or(problem, m.Health.Condition.Size)
	}
	return problem, "find the clients that use the most (lockd top, lockd sessions)"
}

const copyPolicy = "copy the correct policy file to all nodes (lockd serve --policy)"

func policiesDiffer(s *Survey) (problem, remedy string) {
	groups := s.differences(func(m *Member) string { return "with " + cmp.Or(m.Health.Condition.Policy, "none") })
	if groups == "" {
		return "", ""
	}
	return "the policies differ, so a client's rights depend on the node: " + groups, copyPolicy
}

// lagging reports a node that has not yet applied what the leader had at the previous poll.
func lagging(s *Survey, m *Member) (problem, remedy string) {
	if m.Health.Applied >= s.earlierApplied {
		return "", ""
	}
	return fmt.Sprintf("lags behind the leader by more than a second (at least %d entries)",
			s.earlierApplied-m.Health.Applied),
		"unless the node has just started, check its disk and network"
}

func fewDescriptors(_ *Survey, m *Member) (problem, remedy string) {
	c := &m.Health.Condition
	if c.Descriptors == 0 || c.Descriptors >= c.DescriptorsWanted {
		return "", ""
	}
	return fmt.Sprintf("the open file limit is %d; the node rejects clients when it is reached", c.Descriptors),
		fmt.Sprintf("set LimitNOFILE=%d in the systemd unit, or raise ulimit -n, and restart", c.DescriptorsWanted)
}

func unfinishedUpgrade(s *Survey) (problem, remedy string) {
	builds := s.differences(func(m *Member) string {
		return fmt.Sprintf("with %s (feature level %d)", m.Health.Condition.Build, m.Health.Condition.Latest)
	})
	spares := ""
	for _, m := range s.responders() {
		spares = cmp.Or(spares, m.Health.SparesBehind)
	}
	switch level, latest := s.status.Level, s.status.Condition.Latest; {
	case builds != "":
		return "the nodes run different versions: " + builds, "install the newest version on each node in turn"
	case s.status.Fleet != nil && s.status.Fleet.Spare: // it knows no other node's build
	case level < latest && spares != "":
		return "some spares run an older version, or do not respond: " + spares,
			"deploy the newest version to all replicas; lockd upgrade status lists them"
	case s.status.ClusterID != "" && level < latest && s.down() == "" && !s.status.AwaitsBackup:
		return fmt.Sprintf("all nodes are upgraded, but the cluster is still at feature level %d of %d", level, latest),
			"once you no longer need to roll back, run lockd upgrade finalize"
	}
	return "", ""
}

// differences groups the responding nodes by a property and describes the groups, largest first.
// It returns "" if all nodes agree.
func (s *Survey) differences(property func(*Member) string) string {
	ids := make(map[string][]string)
	for _, m := range s.responders() {
		ids[property(m)] = append(ids[property(m)], m.ID)
	}
	if len(ids) < 2 {
		return ""
	}
	var groups []string
	for value, group := range ids {
		groups = append(groups, strings.Join(group, ", ")+" "+value)
	}
	slices.SortFunc(groups, func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.Count(b, ", "), strings.Count(a, ", ")), strings.Compare(a, b))
	})
	return strings.Join(groups, "; ")
}
