package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/version"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// condition returns this node's report on itself. It is called often and must stay cheap.
func (n *Node) condition() admin.Condition {
	c := admin.Condition{
		Build: version.Current(), Latest: cmp.Or(n.hooks.knows, api.LevelLatest), Clock: n.unslewed(),
		Stalled: n.stalled(), HeartbeatTimeout: n.cfg.HeartbeatTimeout,
		Disk: diskProblem(n.storage.Space()), Size: sizeProblem(n.machine.Fullest()),
		Floor:    floorProblem(api.Token(n.machine.KeyspaceRevision()), n.peers.WallClock()),
		Files:    fileProblem("certificate", n.port.Credentials().Failure()),
		Snapshot: oneLine(n.machine.Unrestorable()),
	}
	c.WriteTime = max(n.writeTime(), n.longWrites.median(n.now())) // fast writes can hide repeated stalls
	c.Certificate, _ = n.port.Credentials().Expiring(time.Now())
	c.Descriptors, c.DescriptorsWanted = n.port.Descriptors()
	extras := n.cfg.Wiring
	if extras.Policy != nil {
		hash, err := extras.Policy()
		c.Policy, c.Files = hash, cmp.Or(fileProblem("policy", err), c.Files)
	}
	if extras.NextStart != nil && c.Files == "" {
		c.Files = oneLine(extras.NextStart())
	}
	return c
}

func (n *Node) mirroring() (troubles []admin.MirrorTrouble, problem string) {
	if n.cfg.Wiring.Mirror == nil {
		return nil, ""
	}
	troubles, err := n.cfg.Wiring.Mirror()
	return troubles, oneLine(err)
}

// CheckDataDir returns an error if the data directory has been replaced, emptied or removed. The
// node keeps working until it needs more than its open files, but would restart without its state.
// With Config.Voters an emptied one is no error, because the node would join as a new one.
func (n internalNode) CheckDataDir() error {
	err := n.identity.CheckDir()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return cmp.Or(n.reporter.checkDataDir(), err)
}

// problemSizeMax keeps the errors of a large file from overflowing a health report.
const problemSizeMax = 1000

// oneLine formats an error, which can quote a file, for a Condition. It returns "" for nil.
func oneLine(err error) string {
	if err == nil {
		return ""
	}
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	if len(text) > problemSizeMax {
		text = text[:problemSizeMax] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}

func fileProblem(kind string, err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("invalid %s file; the previous version remains in use: %s", kind, oneLine(err))
}

func sizeProblem(percent int, limit string) string {
	if percent < 80 {
		return ""
	}
	return fmt.Sprintf("%d%% of a limit is in use (%s); requests that exceed it are rejected", percent, limit)
}
