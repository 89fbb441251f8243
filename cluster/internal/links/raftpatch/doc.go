// Package raftpatch corrects and extends hashicorp/raft v1.7.3 from the outside.
//
// lockd does not fork the library. It gives Raft a [Transport] that sees every message in both
// directions, and that can change, delay, withhold or respond to it. Whether the cluster is still a
// correct Raft therefore depends on this package: review it as part of the algorithm, and again
// whenever the library's version changes.
//
// This page lists every deviation from the library: what would happen without it, what it assumes,
// and its test. The named file has the full argument. Each one moves lockd away from code that
// others have run for years, so add one only if its absence would cost users a lock or an outage.
// Section numbers refer to Ongaro's thesis, "Consensus: Bridging Theory and Practice", and raft#N
// to the library's issues.
//
// # Corrections for safety
//
// Invariant: a term has at most one leader, which is a voter, and no committed entry is replaced.
//
//   - Heartbeats go through Raft's main loop (transport.go). Without this, an entry can get another
//     leader's term (raft#695). Assumes that Raft gets no other transport, which storage.StartRaft
//     enforces. TestHeartbeatsGoThroughTheMainLoop.
//   - A leader checks that it still leads after it has built a message (leading.go). Without this,
//     a message can combine two leaders' entries (raft#119). Assumes that Raft steps down before it
//     changes its term or its log, and that [Options.Leads] reads the state first.
//     TestDeposedLeaderSendsNoEntriesOfTheNext.
//   - A follower commits only up to the request's last entry (entries.go). Without this, it can
//     apply an old leader's uncommitted entries. Assumes that every peer's request passes
//     [Transport.dispatch], Raft's only source. TestCommitEndsWithTheRequest.
//   - A duplicate snapshot is acknowledged but not installed (install.go). Without this, a node
//     discards entries that it has acknowledged. Assumes that the log has every entry that Raft has
//     accepted, which [Transport.awaitWritten] enforces. TestDuplicateSnapshot.
//   - A vote is recorded under the candidate's configured address (transport.go). Without this, two
//     nodes that have used one address share a vote. Assumes that no two members' addresses are
//     equal, which member.ServerAddress enforces. TestVoteIsNotForAnAddress.
//   - A node requests votes only as a voter, at its confirmed address, and with space on its disk
//     (campaign.go). Without this, a demoted node, a copy of a directory, or a node that can commit
//     nothing could lead. Assumes that a leader never gives up its own vote: package membership
//     transfers leadership first, and a node whose Raft shuts down fails. An only voter requests no
//     votes; see membership's RejectDuplicate. TestIneligibleNodeDoesNotCampaign,
//     TestNonVoterNeverLeads.
//   - A node requests votes only with the quorum and the log of its pre-vote (campaign.go). Without
//     this, a minority can elect it. Assumes that a round without a pre-vote requests its votes
//     before it handles any request, as the library does. TestCandidateKeepsNoOldQuorum.
//
// # Corrections for liveness
//
//   - A node votes for a candidate that is not in its configuration (votes.go; 4.1). Without this,
//     a quorum that includes a new voter can stay leaderless forever. Assumes that the candidate is
//     a voter by its own log, which [Transport.checkEligible] enforces.
//     TestUnknownCandidateIsPresented.
//   - A member gets the entry that takes away its vote only once that is committed (withhold.go).
//     Without this, it can block every election (4.2.2). Assumes that the entry commits without it,
//     which holds in the entry's own term. TestLostVoteIsWithheld.
//   - Entries that a follower's snapshot covers are stripped from a request (entries.go). Without
//     this, one lost response keeps it from ever catching up. Assumes that snapshots contain only
//     committed entries; see package storage. TestEntriesOfASnapshotAreSkipped.
//   - Replication to an unreachable member resumes with its first heartbeat response (backoff.go).
//     Without this, a quorum that needs a returning member commits nothing for up to ten seconds.
//     Assumes that [Transport.Hurry] precedes every transfer (raft#696), as in package membership.
//     TestQuorumNeedsAFollowerThatWasAway, TestMemberComesBack.
//   - Entries are resent to a member whose disk is full (entries.go). Without this, Raft sends ever
//     older entries, and a transfer to that member can block all new ones (raft#696). Assumes that
//     a rejection which is not a mismatch means a full disk, but only for [diskFullRetryMax].
//     TestEntriesThatAreNotStored.
//   - A candidate forgets a silent leader (campaign.go). Without this, a node that is removed after
//     a failed transfer waits for an old leader forever. Assumes that the node polls [LeaderOf].
//     TestCandidateForgetsItsLeader.
//   - A pipeline closes at its first failure (pipeline.go). Without this, a member can get no more
//     entries from this leader, whose node cannot be closed. Assumes that Raft falls back to single
//     requests. TestPipelineEndsWithAFailure.
//   - A follower responds to heartbeats while it installs a snapshot (install.go) or writes entries
//     (writing.go). Without this, no leader lasts that needs this follower. Assumes that such a
//     response counts only as contact: it has no entries, and [Transport.Confirm] requires success.
//     TestHeartbeatsWhileASnapshotIsInstalled, TestHeartbeatsWhileEntriesAreWritten.
//   - A request must make progress, but has no overall deadline (working.go, install.go). Without
//     this, a slow node, or one on a thin link, can be sent the same request forever. Assumes the
//     responses above. TestSnapshotThatTakesLongerThanTheTimeout, TestThinLinksEverywhere,
//     TestSnapshotOfALeaderThatVanishes.
//   - The election timeout grows while a voter that has just responded persists its vote
//     (election.go). Without this, a quorum that needs a slow disk elects no leader. Assumes that a
//     voter whose disk hangs exits within [Options.VoteTimeout], which package storage enforces.
//     TestElectionTimeout.
//   - A leader whose disk stalls falls silent (leading.go). Without this, a stall that also blocks
//     a transfer stops the cluster for six seconds, until the node exits. Assumes that the
//     followers form a quorum; if not, it resumes. TestLeaderIsSilentWhileItsDiskStalls.
//   - A leader whose entries reach no quorum falls silent too, and the voters that it has
//     starved campaign first (stall.go). Without this, a link that passes only heartbeats stops the
//     cluster for good. Assumes that its caller backs off, and notifies the other voters, as in
//     cluster/stall.go. TestStalledLeaderMakesWay, TestSiteMakesWay.
//   - A request that has failed is followed by a smaller one (budget.go). Without this, a member
//     whose link is often interrupted never catches up. Assumes that Raft continues after a
//     request's last entry. TestRetrySendsLess.
//   - A request to campaign is sent once, in the transfer's term (transfer.go). Without this,
//     [Transport.Abdicate] would make a successor that has won campaign again. Assumes one transfer
//     at a time, which package membership enforces. TestAbdicate.
//   - The transport looks after Raft's idle streams (transport.go): they close with it, and a
//     request for a vote skips dead ones. Without this, a closed node leaks connections, and a
//     peer's restart costs its next vote. Assumes that every stream passes [streamLayer.add].
//     TestRaftTransportCloses, TestDeadStreamsCostNoVote.
//
// # Extensions
//
//   - Read index (confirm.go; 6.4). Without it, every read needs an entry, because the library's
//     VerifyLeader also counts responses to earlier heartbeats. Assumes that only voters count,
//     this node included, and what cluster/inspect.go enforces. TestOnlyLaterResponsesConfirm,
//     TestNonVoterDoesNotConfirmItself.
//   - A follower learns of a commit on the stream that forwards its commands (learn.go). Without
//     this, its reads and events wait up to 100 ms for the next request. Assumes that the index and
//     the term name a committed entry; see package forward. TestLearn.
//   - A node campaigns immediately once it knows that no leader is up (campaign.go): a quorum has
//     seen it exit, or not heard it for a heartbeat timeout (silence.go). So does a successor that
//     has the whole log, without waiting for the leader's disk (transfer.go). Neither does if it is
//     short of space. Without this, a failover takes over a second after a crash, and over three if
//     a disk hangs. Assumes that an election is safe at any time, which the two corrections in
//     campaign.go ensure. TestNoCampaignAgainstACandidate, TestSilence, TestAbdicate.
//   - Flow control by bytes and fsyncs: requests are filled with further entries, for which a
//     term's no-op briefly waits (fill.go), and few writes are in flight (pipeline.go). Without
//     this, a follower catches up at 215 entries per second. Assumes that the added entries are
//     read before leading.go's check. TestMessagesAreFilled, TestOnlyWritesFillThePipeline.
//   - An idle leader sends only heartbeats, on a common tick (rest.go). Without this, every program
//     that embeds a node handles 10 to 20 more requests per second. Assumes a call of
//     [Transport.Appending] before each append, as in package storage. TestPipelineRests,
//     TestHeartbeatsArePaced.
//
// # Deviations in the stores
//
// Package storage applies three more through Raft's log and stable stores. TestRaftModel checks
// them together, under random crashes.
//
//   - A leader's fsync runs in parallel with replication (storage/async_sync.go, which lists the
//     assumptions), and it reports no entry as committed before that fsync (entries.go). Without
//     this, every commit takes two fsyncs in sequence. TestUnsyncedEntriesDoNotCount,
//     TestOnlySyncedEntriesAreSentAsCommitted.
//   - After a snapshot has replaced a longer log, Raft gets placeholders for the removed entries
//     (storage/log_view.go). Without this, it rejects every later entry (raft#697). Assumes that no
//     placeholder is sent, which leading.go enforces. TestSnapshotReplacesALongerLog.
//   - A term is written only together with a vote or an entry (storage/vote.go, which lists the
//     assumptions). Without this, a power failure could give a term's vote to an earlier candidate.
//     TestVoteOfAnEarlierTermIsErased.
package raftpatch
