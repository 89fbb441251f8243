package forward

// pendingCounts are the counters of PendingCommands.
type pendingCounts struct {
	Waiting int
	Refused uint64 // rejected because too many were pending
	// Commands resent after a change of leader or stream, a refusal, a timeout, or a snapshot
	// install.
	ResentRoute, ResentRefused, ResentSilence, ResentSnapshot uint64
}

func (p *PendingCommands) Counts() pendingCounts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return pendingCounts{
		p.size(), p.refused, p.resent[routeChanged], p.resent[leaderRefused], p.resent[responseOverdue],
		p.resent[snapshotInstalled],
	}
}
