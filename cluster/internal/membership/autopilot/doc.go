// Package autopilot lets identical replicas, which come and go with new names, addresses and empty
// disks, run one cluster without an operator. The roles follow go-dqlite: a voter votes, a standby
// has the log, and a spare has neither.
//
// Replicas know each other through one message. The caller sends its [ReplicaReport], and the
// callee replies with its own. Reports state facts rather than events, so losing or repeating one
// is harmless. Discovery only says where to call, and Raft's configuration remains the only table
// of members.
//
// A [State] makes every decision of one replica. It has no clock, disk or network, so sim_test.go
// runs whole fleets of them:
//
//   - state.go keeps what the replica has heard, and discovery.go what discovery has listed.
//   - calls.go decides whom to call, and leave.go when the replica can exit.
//   - form.go decides when to form a cluster, which is the only dangerous step.
//   - lead.go collects the leader's view of the replicas, and plan.go maps it to the next step.
//   - silence.go says when the leader gives up a member.
//   - sound.go says which replicas can vote, ready.go when a deployment may proceed, and
//     problems.go what an operator should repair.
//   - end.go ends a cluster and suspends the leader, and rival.go settles which of two yields.
//     The last replica first waits for the holders: see [Pilot.windDown].
//   - recover.go continues without dead hosts, on an operator's word. If they return after all,
//     successor.go ends their sessions.
//   - level.go says which feature level a successor has, and spares.go which levels the spares
//     support. outdated.go keeps out builds from before the previous release.
//   - moved.go checks that a default directory at a new address is not a copy.
//
// A [Pilot] runs a State on a node: see pilot.go.
//
// # Safety
//
// Invariant: a cluster that replaces another grants nothing while the other's leases can be valid,
// issues higher tokens, and after quorum loss begins with the state in the best surviving log.
//
// Assumptions:
//
//   - A cluster that ends itself never grants again. Enforced by [Pilot.end]: its only voter stops
//     granting, and records the end before it tells any replica.
//   - A cluster that is declared lost has stopped. Left to the user: "After a restore" in
//     docs/reference/disasters.md.
//   - Only one successor forms, and it has heard of the end. Enforced by [State.MayForm] among the
//     replicas that discovery lists. Otherwise left to the user: "Two clusters" and
//     "A full restart" in docs/reference/fleet.md.
//   - A founder with a kept log serves no client, and adds no member, until it has restored that.
//     Enforced by cluster/upgrade.go, cluster/ready.go and fleetLifecycle in cluster/fleet.go.
//   - The wait outlasts elections, restarts and a second loss. Enforced by [State.Suspension],
//     [State.Awaiting] and cluster/internal/disk/datadir/retire.go.
//   - A kept log outlasts a brief leader, but not a restore that its replica has applied. Enforced
//     by [State.updateKept] and cluster/fleet_recover.go.
//   - The survivors know of the longest lease, and the best log is listed and intact. Left to
//     the user: "A fleet knows only what its survivors know" in docs/reference/disasters.md.
//   - Tokens exceed those that the survivors know. Enforced by [State.Floor]. The others depend on
//     the clocks: see fsm/token.go.
//
// # What the simulation checks
//
//   - A1. A second cluster forms only among replicas that can neither discover the first one nor be
//     reached by it.
//   - A2. After every step of the planner, a quorum of the voters is alive.
//   - A3. Silence alone never reduces the voters to fewer than three.
//   - A4. A leader grants nothing while it is in contact with another cluster's leader. Once it
//     knows that a cluster has ended, it waits for that cluster's leases, and exceeds its tokens.
//   - A5. What discovery says, or fails to say, neither stops a working cluster nor moves a vote.
//   - A6. The last voter ends its cluster only in favor of another, or if it has no successor,
//     running or stalled. Of two clusters that meet, only one ends.
//   - A7. A replica that leaves does not delete the last log of a cluster without a leader, and a
//     recovery uses the best log among the replicas that discovery lists.
//   - A8. No recovery ends a cluster that has kept its quorum. With MinReplicas above half, none
//     even begins while that quorum is in contact with that many replicas.
//   - A9. A cluster that returns to find a successor renews no session from before that successor's
//     grants.
package autopilot
