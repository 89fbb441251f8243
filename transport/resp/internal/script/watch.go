package script

import "time"

// dozeAfter is how long a worker must be idle before the node stops polling it.
const dozeAfter = time.Second

// A stall is a period in which a worker has a script but sends nothing.
type stall struct {
	received uint64 // worker.received at its start
	since    time.Time
	usage    Usage // at the first check
	measured bool
}

// watch stops the worker if a script exceeds a limit or the worker is idle for idleMax. It returns
// once the worker is stopped or has exited.
func (w *worker) watch() {
	timer := time.NewTimer(checkInterval)
	defer timer.Stop()
	busy := time.Now()
	now := stall{since: busy}
	for {
		select {
		case <-w.ended:
			return
		case <-timer.C:
		}
		interval := checkInterval
		switch received, has := w.progress(); {
		case !has && time.Since(busy) > dozeAfter:
			if !w.doze() {
				return
			}
			busy = time.Now()
			fallthrough
		case !has:
			now = stall{received: received, since: time.Now()}
		case received != now.received:
			busy, now = time.Now(), stall{received: received, since: time.Now()}
			if w.Usage().Memory > memoryMax { // a script that keeps making requests can exhaust it too
				w.stop(tooLarge)
				return
			}
		default:
			busy, interval = time.Now(), slowInterval
			if why := w.check(&now); why != none {
				w.stop(why)
				return
			}
		}
		timer.Reset(interval)
	}
}

// progress returns the number of messages received and whether the worker has a runnable script.
func (w *worker) progress() (received uint64, has bool) {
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
	late := !w.dozing
	w.broken = !late
	w.mu.Unlock()
	if late { // a script has just arrived
		<-w.wake
		return true
	}
	w.stop(retired)
	return false
}

// check measures a worker that has sent nothing since the last check, and returns the limit that
// its script exceeds, if any.
func (w *worker) check(s *stall) cause {
	usage := w.Usage()
	if !s.measured {
		s.usage, s.measured = usage, true
	}
	limit := shareMax
	switch {
	case w.brief:
		limit = briefMax
	case w.alone:
		limit = timeMax
	}
	used, took := usage.CPU-s.usage.CPU, time.Since(s.since)
	switch {
	case usage.Memory > memoryMax:
		return tooLarge
	case used > limit, took > limit*wallFactor && (usage.CPU == 0 || used > limit/2): // otherwise it is starved of CPU
		return tooLong
	case took > hangMax, !w.alone && took > shareWait && used > shareMax/10: // in the latter case the script reruns solo
		return hangs
	}
	return none
}
