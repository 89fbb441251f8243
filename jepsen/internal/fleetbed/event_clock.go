//go:build linux

package fleetbed

import "time"

// clockEvents give one replica a wall clock that is years off.
func clockEvents() []Event {
	return []Event{
		{"clock-joins", 3, canEnd, (*Trial).joinWithWrongClock, "a replica whose clock is years off becomes a voter"},
		{"clock-starts", 1, canEnd, (*Trial).startWithWrongClock, "a fleet starts, and one clock is years off"},
	}
}

func (t *Trial) startWrongClock() *Replica {
	r := t.Start(Spec{ClockYears: []int{-5, -1, 1, 5}[t.random.IntN(4)]})
	t.disturbed = []*Replica{r}
	return r
}

// joinWithWrongClock replaces all voters, so that the replica with the wrong clock gets a vote, and
// often leads.
func (t *Trial) joinWithWrongClock() error {
	old, cluster := t.Running(), t.Cluster()
	wrong := t.startWrongClock()
	if err := t.handOver(old, append(t.Add(2), wrong)); err != nil {
		return err
	}
	t.wantCluster("a wrong clock had joined", cluster)
	return t.outliveClock(wrong)
}

// startWithWrongClock usually gives the wrong clock to the lowest address, which forms the cluster.
func (t *Trial) startWithWrongClock() error {
	if err := t.scale(0); err != nil {
		return err
	}
	wrong := t.startWrongClock()
	t.Add(2)
	if err := t.Settle(); err != nil {
		return err
	}
	return t.outliveClock(wrong)
}

// outliveClock starts a new cluster, whose tokens are lower if a fast clock has raised the floor.
// The wrong clock leaves first, because the last replica's clock is the only one.
func (t *Trial) outliveClock(wrong *Replica) error {
	time.Sleep(3 * time.Second)
	t.Terminate(wrong)
	if err := t.AwaitExit(); err != nil {
		return err
	}
	return t.scaleToZero()
}
