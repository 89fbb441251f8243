package history

// A Ticket is what a stage stands for. If a worker hands off, and its redelivery does so again,
// their two stages have the same ticket.
type Ticket struct {
	Key      uint64 // the first stage with the ticket's secret
	Handoffs int    // since that stage
}

// Tickets has the ticket of each handoff's stage. The zero value is a history without handoffs.
type Tickets map[uint64]Ticket

// Tickets returns the tickets of a valid history.
func (h History) Tickets() Tickets {
	follows := make(map[uint64]uint64)
	for i := range h {
		if o := &h[i]; o.Follows != 0 && o.Follows < o.Stage {
			follows[o.Stage] = o.Follows
		}
	}
	all := make(Tickets, len(follows))
	for stage := range follows {
		t := Ticket{Key: stage}
		for follows[t.Key] != 0 {
			t = Ticket{follows[t.Key], t.Handoffs + 1}
		}
		all[stage] = t
	}
	return all
}

// Of returns the ticket of any stage.
func (all Tickets) Of(stage uint64) Ticket {
	if t, isHandoff := all[stage]; isHandoff {
		return t
	}
	return Ticket{Key: stage}
}
