package forward

// pendingCounts are the counters of PendingCommands.
type pendingCounts struct {
	Waiting int
	Refused uint64 // because there were too many
	// Commands sent again because of a new leader or stream, a refusal, a missing answer, or a
	// snapshot.
	ResentRoute, ResentRefused, ResentSilence, ResentSnapshot uint64
}

func (p *PendingCommands) Counts() pendingCounts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return pendingCounts{
		p.size(), p.refused, p.resent[routeChanged], p.resent[leaderRefused], p.resent[answerOverdue], p.resent[snapshotInstalled],
	}
}
