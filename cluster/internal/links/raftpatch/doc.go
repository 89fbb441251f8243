// Package raftpatch corrects and extends hashicorp/raft v1.7.3 from the outside.
//
// lockd does not fork the library. It gives Raft a [Transport] that sees every message in both
// directions, and that can change, delay, withhold or respond to it. Whether the cluster is still a
// correct Raft therefore depends on this package: review it as part of the algorithm, and again
// whenever the library's version changes.
//
// This page lists every deviation from the library, with its reason and its test. The named file
// has the full argument. Section numbers refer to Ongaro's thesis, "Consensus: Bridging Theory and
// Practice", and raft#N to the library's issues.
//
// # Corrections for safety
//
// Without these, nodes can apply different entries, or lose an acknowledged one.
//
//   - Heartbeats go through Raft's main loop (transport.go). The library handles them concurrently,
//     so an entry can get another leader's term (raft#695). TestHeartbeatsGoThroughTheMainLoop.
//   - A leader checks that it still leads after it has built a message (leading.go). The library
//     can combine two leaders' entries in one message (raft#119).
//     TestDeposedLeaderSendsNoEntriesOfTheNext.
//   - A follower commits only up to the request's last entry (entries.go). The library commits up
//     to the end of its own log, which can be an old leader's. TestCommitEndsWithTheRequest.
//   - A duplicate snapshot is acknowledged but not installed (install.go). The library would
//     discard entries that the node has acknowledged since. TestDuplicateSnapshot.
//   - A vote is recorded under the candidate's configured address, even after it has moved
//     (transport.go). The library identifies a vote by address. TestVoteIsNotForAnAddress.
//   - A node at an unconfirmed address does not campaign (campaign.go). It might run on a copy of
//     another member's directory. TestIneligibleNodeDoesNotCampaign.
//
// # Corrections for liveness
//
// Without these, a cluster with a quorum can stall, in some cases forever.
//
//   - A node votes for a candidate that is not in its configuration (votes.go; 4.1). The library
//     rejects a voter whose promotion it has not seen. TestUnknownCandidateIsPresented.
//   - A member gets the entry that takes away its vote only once that is committed (withhold.go).
//     In the library it would neither vote nor campaign (4.2.2). TestLostVoteIsWithheld.
//   - Entries that a follower's snapshot covers are stripped from a request (entries.go). The
//     library would reject it forever. TestEntriesOfASnapshotAreSkipped.
//   - Replication to an unreachable member resumes with its first heartbeat response (backoff.go).
//     The library backs off for up to ten seconds, and a transfer can then block all entries
//     (raft#696). TestQuorumNeedsAFollowerThatWasAway, TestMemberComesBack.
//   - A pipeline closes at its first failure (pipeline.go). The library blocks forever on a full
//     one. TestPipelineEndsWithAFailure.
//   - A follower responds to heartbeats while it installs a snapshot (install.go) or writes entries
//     (writing.go). These responses commit nothing and confirm no read; without them, the leader
//     steps down. TestHeartbeatsWhileASnapshotIsInstalled, TestHeartbeatsWhileEntriesAreWritten.
//   - A snapshot's transfer must make progress, but has no overall deadline (transport.go,
//     install.go). The library's deadline depends only on the size, so it can resend a snapshot
//     forever. TestSnapshotThatTakesLongerThanTheTimeout, TestSnapshotOfALeaderThatVanishes.
//   - The election timeout grows while a voter persists its vote (election.go). Otherwise a slow
//     disk makes every election time out. TestElectionTimeout.
//   - A request to campaign is sent once, in the transfer's term (transfer.go), and is ignored
//     after a pause (campaign.go). It carries no term, so it could depose an unrelated leader.
//     TestAbdicate.
//   - Entries are resent to a member whose disk is full (entries.go). The library mistakes the
//     rejection for a log mismatch. TestEntriesThatAreNotStored.
//   - A node whose disk is full does not campaign (campaign.go), and a leader whose disk stalls falls
//     silent (leading.go), so that another can lead. TestIneligibleNodeDoesNotCampaign,
//     TestLeaderIsSilentWhileItsDiskStalls.
//   - All streams close with the transport (transport.go). The library leaks idle ones.
//     TestRaftTransportCloses.
//
// # Extensions
//
//   - Read index (confirm.go; 6.4), so that a read needs no entry. The library's VerifyLeader also
//     counts responses to earlier heartbeats. TestOnlyLaterResponsesConfirm.
//   - A follower learns of a commit on the stream that forwards its commands (learn.go), and so
//     applies the entry without waiting for the next request. TestLearn.
//   - A node campaigns immediately once it knows that no leader is up (campaign.go), and a
//     successor without waiting for the leader's disk (transfer.go).
//     TestNoCampaignAgainstACandidate, TestAbdicate.
//   - Flow control by bytes and fsyncs: requests are filled with further entries (fill.go), and few
//     writes are in flight (pipeline.go). The library limits only the number of entries.
//     TestMessagesAreFilled, TestOnlyWritesFillThePipeline.
//   - An idle leader sends only heartbeats, on a common tick (rest.go). The library sends each
//     member an empty request every 50 to 100 ms. TestPipelineRests, TestHeartbeatsArePaced.
//
// # Deviations in the stores
//
// Package storage applies three more through Raft's log and stable stores. TestRaftModel checks
// them together, under random crashes.
//
//   - A leader's fsync runs in parallel with replication (storage/async_sync.go). The library
//     fsyncs first. TestUnsyncedEntriesDoNotCount.
//   - After a snapshot has replaced a longer log, Raft gets placeholders for the removed entries
//     (storage/log_view.go). It would reject every later entry (raft#697).
//     TestSnapshotReplacesALongerLog.
//   - A term and its vote are written atomically (storage/vote.go). The library writes them one at
//     a time, so a power failure could give a term's vote to an earlier candidate.
//     TestVoteOfAnEarlierTermIsErased.
package raftpatch
