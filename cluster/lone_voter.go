package cluster

import "slices"

// resumeAlone campaigns immediately if this node has restarted as a cluster of its own.
//
// A node that might have peers waits for a heartbeat timeout instead. Its directory could be a copy
// from before the cluster grew, and the real leader then has time to reach it. A directory that has
// moved campaigns when it is confirmed.
func (n *Node) resumeAlone() {
	isOther := func(address string) bool { return address != n.address }
	//fault:old-copy-campaigns false
	if n.cfg.Discover != nil || slices.ContainsFunc(n.cfg.Join, isOther) {
		return
	}
	if n.dir.confirmed == nil {
		n.members.CampaignIfAlone()
	}
}
