package cluster

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// condition returns this node's report on itself. It is called often and must stay cheap.
func (n *Node) condition() admin.Condition {
	c := admin.Condition{
		Build: build(), Latest: cmp.Or(n.hooks.knows, fsm.LevelLatest), Clock: n.now(),
		WriteTime: n.writeTime(), Stalled: n.storage.Stalled(),
		Disk: diskProblem(n.storage.Space()), Size: sizeProblem(n.machine.Fullest()),
		Files: fileProblem("certificate", n.port.Credentials().Failure()),
	}
	c.Certificate, _ = n.port.Credentials().Expiring(time.Now())
	c.Descriptors, c.DescriptorsWanted = n.port.Descriptors()
	if n.cfg.Policy != nil {
		hash, err := n.cfg.Policy()
		c.Policy, c.Files = hash, cmp.Or(fileProblem("policy", err), c.Files)
	}
	return c
}

func fileProblem(kind string, err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("invalid %s file; the previous version remains in use: %v", kind, err)
}

func sizeProblem(percent int, limit string) string {
	if percent < 80 {
		return ""
	}
	return fmt.Sprintf("%d%% of a limit is in use (%s); requests that exceed it are rejected", percent, limit)
}

// build returns the version of the lockd module, which is not the main module in an embedded node.
var build = sync.OnceValue(func() string {
	const module = "github.com/lockd-io/lockd"
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == module || strings.HasPrefix(m.Path, module+"/") {
			return cmp.Or(m.Version, "(devel)")
		}
	}
	return "unknown"
})
