package script

import "time"

// The node cannot see inside a worker, so it judges a script by the worker's silence and by what
// the kernel reports. Elapsed time alone proves little: on a busy host, an innocent script can wait
// seconds for a CPU. So a script is blamed (tooLong, tooLarge) only for resources that it has used.
// Otherwise its worker is replaced without blame (hangs), and the script runs again.

// dozeAfter is how long a worker must be idle before the node stops polling it.
const dozeAfter = time.Second

// A stall is a period in which a worker has a script but sends nothing.
type stall struct {
	received uint64 // worker.received at its start
	since    time.Time
	cpu      time.Duration // the worker's total CPU time at the first measurement
	measured bool
}

func newStall(received uint64) stall { return stall{received: received, since: time.Now()} }

// watch stops the worker if a script exceeds a limit or the worker is idle for idleMax. It returns
// once the worker is stopped or has exited.
func (w *worker) watch() {
	timer := time.NewTimer(checkInterval)
	defer timer.Stop()
	lastBusy := time.Now()
	current := newStall(0)
	for {
		select {
		case <-w.ended:
			return
		case <-timer.C:
		}
		interval, exceeded := checkInterval, none
		switch received, hasScript := w.progress(); {
		case !hasScript:
			if time.Since(lastBusy) > dozeAfter {
				if !w.doze() {
					return
				}
				lastBusy = time.Now()
			}
			current = newStall(received)
		case received != current.received:
			lastBusy = time.Now()
			current = newStall(received)
			if w.Usage().Memory > memoryMax { // a script that keeps making requests can exhaust it too
				exceeded = tooLarge
			}
		default:
			lastBusy = time.Now()
			interval = slowInterval
			exceeded = w.judge(current.measure(w.Usage()))
		}
		if exceeded != none {
			w.stop(exceeded)
			return
		}
		timer.Reset(interval)
	}
}

// progress returns the number of messages received and whether the worker has a runnable script.
func (w *worker) progress() (received uint64, hasScript bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	j := w.running()
	return w.received, j != nil && !j.asks
}

// doze waits for a script. It returns false if the worker exits first or is retired after idleMax.
func (w *worker) doze() bool {
	w.mu.Lock()
	if len(w.jobs) > 0 {
		w.mu.Unlock()
		return true
	}
	w.dozing = true
	w.mu.Unlock()
	idle := time.NewTimer(idleMax)
	defer idle.Stop()
	select {
	case <-w.ended:
		return false
	case <-w.wake:
		return true
	case <-idle.C:
	}
	w.mu.Lock()
	scriptArrived := !w.dozing // just as the timer fired
	w.broken = !scriptArrived
	w.mu.Unlock()
	if scriptArrived {
		<-w.wake
		return true
	}
	w.stop(retired)
	return false
}

// A stallCost is what a worker has consumed since it last sent a message.
type stallCost struct {
	elapsed  time.Duration
	cpu      time.Duration
	cpuKnown bool  // false where the node cannot read a worker's CPU time
	memory   int64 // all of the worker's, in bytes
}

// measure returns the cost of the stall so far, given the worker's total usage.
func (s *stall) measure(total Usage) stallCost {
	if !s.measured {
		s.cpu, s.measured = total.CPU, true
	}
	return stallCost{elapsed: time.Since(s.since), cpu: total.CPU - s.cpu, cpuKnown: total.CPU != 0, memory: total.Memory}
}

// judge returns why the worker must be stopped after a stall with this cost, or none.
func (w *worker) judge(cost stallCost) cause {
	limit := w.cpuLimit()
	switch {
	case cost.memory > memoryMax:
		return tooLarge
	case cost.cpu > limit:
		return tooLong
	case cost.elapsed > limit*wallFactor && !cost.isStarved(limit):
		return tooLong
	case cost.elapsed > hangMax:
		return hangs
	case !w.alone && cost.holdsUpOthers():
		return hangs // the script reruns solo
	}
	return none
}

// cpuLimit returns the CPU time that a script can use in this worker without sending a message.
func (w *worker) cpuLimit() time.Duration {
	switch {
	case w.brief:
		return briefMax
	case w.alone:
		return timeMax
	}
	return shareMax
}

// isStarved reports whether the script has had too little of its CPU limit to be blamed for the
// elapsed time. Where CPU time is unknown, elapsed time is the only way to stop an endless loop.
func (c stallCost) isStarved(cpuLimit time.Duration) bool {
	return c.cpuKnown && c.cpu <= cpuLimit/starvedDivisor
}

// holdsUpOthers reports whether a script in a shared worker has made the scripts behind it wait too
// long. If it has hardly run, the host is the cause, and a new worker would be just as slow.
func (c stallCost) holdsUpOthers() bool {
	return c.elapsed > shareWait && c.cpu > holdUpMin
}
