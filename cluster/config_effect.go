package cluster

import (
	"net"

	"github.com/lockd-io/lockd/internal/docs"
)

// No field of Config is ignored silently. If another field would override it, Validate fails. If
// that depends on the data directory, the node logs a warning instead, since it must be able to
// restart with the configuration of its first start.

// conflicts returns the fields that would have no effect because of other fields.
func (c *Config) conflicts() (wrong []FieldError) {
	refuse := func(bad bool, field, problem string) {
		if bad {
			wrong = append(wrong, FieldError{Field: field, Problem: problem})
		}
	}
	refuse(c.Voters == 0 && c.BootstrapAlone && c.BootstrapExpect != 1, "BootstrapAlone", "requires BootstrapExpect 1")
	refuse(c.AwaitBackup && c.BootstrapExpect == 0, "AwaitBackup",
		"has no effect on a node that does not bootstrap: set bootstrap-expect too")
	refuse(c.Voters > 0 && c.BootstrapAlone && !c.isAlone(), "BootstrapAlone",
		"cannot be used with Voters on a node that looks for others")
	refuse(c.Voters > 0 && c.AwaitBackup, "AwaitBackup", "cannot be used with Voters")
	refuse(c.Voters > 0 && c.LogStore == LogStoreBoltDB, "LogStore", "cannot be used with Voters")
	refuse(c.Voters == 0 && c.StandbysMax != 0, "StandbysMax", "requires Voters")
	refuse(c.Voters == 0 && c.BootstrapWait != 0, "BootstrapWait", "requires Voters")
	refuse(c.Voters == 0 && c.LeaveOnClose, "LeaveOnClose", "requires Voters")
	refuse(c.Ephemeral && !c.LeaveOnClose && !c.hasDefaultDir(), "Ephemeral",
		"has no effect on a node that keeps its DataDir")
	refuse(c.Voters == 0 && c.Zone != "", "Zone", "requires Voters")
	refuse(c.Voters == 0 && c.Discover != nil, "Discover", "requires Voters")
	refuse(c.Discover != nil && len(c.Join) > 0, "Discover", "cannot be used with Join")
	if c.Wiring.Port != nil {
		refuse(c.Credentials != nil && c.Credentials != c.Wiring.Port.Credentials(), "Credentials",
			"the Port does not use them: pass them to transport.Listen, in transport.Options")
		refuse(c.Listen != "" && !canBind(c.Listen, c.bound()), "Listen",
			"the Port listens on "+c.bound()+": set only one of the two")
	}
	return wrong
}

// canBind reports whether listening on an address can result in the address bound. It does not
// resolve names.
func canBind(listen, bound string) bool {
	host, port, _ := net.SplitHostPort(listen) // Validate reports the error
	boundHost, boundPort, _ := net.SplitHostPort(bound)
	ip, boundIP := net.ParseIP(host), net.ParseIP(boundHost)
	switch {
	case port != "0" && port != boundPort:
		return false
	case host == "" || ip.IsUnspecified():
		return boundIP.IsUnspecified()
	case ip == nil:
		return !boundIP.IsUnspecified()
	}
	return ip.Equal(boundIP)
}

// warnOfDirectory reports the fields that have no effect with this data directory.
func (n *Node) warnOfDirectory() {
	isMember := n.identity.ClusterID().Known()
	if n.cfg.AwaitBackup && isMember {
		n.warn("await-backup has no effect, because this node is already a member: remove the setting. " +
			"To replace a lost cluster, save this node's data first: see " +
			docs.At + "docs/operate/runbook.md#recover-from-quorum-loss")
	}
	if n.cfg.Moved && !isMember && n.cfg.Voters == 0 {
		n.warn("moved has no effect, because the data directory belongs to no cluster: " +
			"use the member's directory, or remove the setting")
	}
}
