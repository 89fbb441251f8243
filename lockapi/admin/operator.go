// Package admin defines the operator interface of a cluster: membership, upgrades, backups and
// forced releases. Applications that only take locks do not need it. Its errors are defined in
// package lockapi.
//
// [Of] returns an embedded node's. Any other program uses the HTTP API, which
// docs/reference/http.md describes. The Go API here can change in a minor release.
package admin

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// An Operator administers a cluster. Every node implements it, leader or not.
//
// The error is ErrRefused if the cluster does not currently allow the change, and ErrInvalid if the
// change is invalid. After ErrUnknown the change may still take effect: check before retrying.
type Operator interface {
	// ChangeMembers changes the membership and returns when the change is complete. It calls
	// progress with one line per step, even for a DryRun, which changes nothing. An interrupted
	// change can be retried.
	ChangeMembers(ctx context.Context, c MemberChange, progress func(string)) error

	// ForceRelease ends the holds of a name. A nonzero session or token restricts it to matching
	// holds. Pass the token that you observed, so that no later hold is ended even if the lock has
	// changed hands. The holders are notified of the loss, and the next waiter gets the lock.
	// Forced.Grants is 0 if no hold matched.
	ForceRelease(ctx context.Context, name string, of api.SessionID, token api.Token) (Forced, error)

	// Finalize completes an upgrade by raising the cluster's feature level to the highest that any
	// node supports. This is irreversible, and older versions can no longer join. Every node,
	// including non-voters and a fleet's spares, must be running and support that level; otherwise
	// nothing changes, and the error is ErrRefused and lists the nodes that do not. After any other
	// error the outcome is unknown, but Finalize is idempotent. With dryRun it only reports the
	// upgrade's progress.
	Finalize(ctx context.Context, dryRun bool) (Upgrade, error)

	// SaveSnapshot writes a linearizable backup of the state, which includes everything
	// acknowledged before the call. After an error, discard what was written.
	SaveSnapshot(ctx context.Context, to io.Writer) error

	// RestoreSnapshot makes a new cluster replace the one from which the backup was taken.
	// Sessions and their locks end. Holds without a session stay, with their tokens and
	// credentials. No lock is granted for a while, because the old cluster's clients may still
	// consider their leases valid. The error is ErrRefused if the cluster has ever been used (see
	// Restore.Force), or if the backup is its own. An unused cluster stops granting before it reads
	// the backup, and even after an error grants nothing until a restore succeeds.
	//
	// A cluster that already awaits a backup takes a higher feature level from it, if all members
	// support that. Any other cluster keeps its level, and refuses a backup of a higher one.
	RestoreSnapshot(ctx context.Context, from io.Reader, o Restore) (Restored, error)
}

// A MemberAction is what a MemberChange does.
type MemberAction string

// The membership actions.
const (
	// AddMember adds the node at an address as a non-voter. Unless NonVoter is set, it is promoted
	// once it has caught up.
	AddMember MemberAction = "add"
	// RemoveMember removes a node permanently. The node stops when it learns of its removal.
	RemoveMember MemberAction = "remove"
	// PromoteMember makes a non-voter a voter.
	PromoteMember MemberAction = "promote"
	// DemoteMember makes a voter a non-voter. It keeps serving clients.
	DemoteMember MemberAction = "demote"
	// TransferLeadership makes another voter the leader: ID, or the most up-to-date one.
	TransferLeadership MemberAction = "transfer"
	// ReplaceMember adds a node and removes Old, which may be dead. ID may equal Old if the node
	// returns with an empty disk.
	ReplaceMember MemberAction = "replace"
)

// A MemberChange is a membership change.
type MemberChange struct {
	Action   MemberAction
	ID       string // the node; "" transfers leadership to any voter
	Address  string // HOST:PORT of a node to add
	Old      string // the node that ID replaces
	NonVoter bool   // AddMember: do not promote it
	DryRun   bool   // only report what would be done
}

// An Upgrade describes the progress of a cluster upgrade.
type Upgrade struct {
	Level  api.Level   `json:"level"`  // the cluster's current level
	Latest api.Level   `json:"latest"` // the highest level that any node supports
	Nodes  []NodeLevel `json:"nodes"`
}

// NodeLevel reports which feature levels a node supports.
type NodeLevel struct {
	ID     string    `json:"id"`     // or the address, of a fleet's replica that has not responded
	Latest api.Level `json:"latest"` // the highest level that its build supports; 0 if it is unreachable
}

// Missing returns the nodes that block finalization, with the reasons.
func (u Upgrade) Missing() (all []string) {
	for _, n := range u.Nodes {
		switch {
		case n.Latest == 0:
			all = append(all, n.ID+" does not respond")
		case n.Latest < u.Latest:
			all = append(all, fmt.Sprintf("%s runs a build that only supports level %d", n.ID, n.Latest))
		}
	}
	return all
}

// Forced is the result of a forced release.
type Forced struct {
	Grants int       `json:"grants"`
	Token  api.Token `json:"token,string"` // the highest token that was revoked
}

// Restore holds the options for restoring a backup.
type Restore struct {
	// MinToken makes all new tokens higher than this one, which is at most api.FloorLimit. They
	// exceed the backup's anyway. They exceed those that were issued after the backup only if the
	// new cluster's clocks are not behind the lost one's, or with this option.
	MinToken api.Token
	// ClientsStopped confirms that no client of the old cluster is still running, so locks can be
	// granted immediately. With LongestTTL, it confirms that only for clients with longer leases.
	// Holds without a session stay in any case.
	ClientsStopped bool
	// LongestTTL is the longest TTL that a client of the old cluster may have, at most 24 hours. No
	// locks are granted until such holders have given up. Without ClientsStopped, it matters only
	// if it exceeds both 10 seconds and the TTLs in the backup.
	LongestTTL time.Duration
	// NoBackup replaces a lost cluster without reading a backup. Clients of the lost cluster do not
	// recognize the new one.
	NoBackup bool
	// Force restores into a cluster that has been used. It must still have no locks, values, jobs
	// or etcd keys.
	Force bool
	// Ephemeral accepts that a fleet without data directories loses the backup's values and long
	// holds when all its replicas stop. Without it, such a fleet refuses a backup that has any.
	Ephemeral bool
}

// Restored is the result of a restore.
type Restored struct {
	Floor api.Token     `json:"floor,string"` // all new tokens are higher
	Quiet time.Duration `json:"-"`            // no locks are granted for this long
	Keys  int           `json:"keys"`         // etcd keys without a lease
	Holds int           `json:"holds"`        // holds without a session that stay
	// WithoutExpiry names the first 100 of those that never expire. One that was released after the
	// backup stays until ForceRelease ends it.
	WithoutExpiry []string `json:"without_expiry,omitempty"`
}
