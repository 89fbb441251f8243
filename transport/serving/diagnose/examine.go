package diagnose

import "time"

const (
	// examineTimeout is how long a member has to respond to an examination: its tests take up to
	// 2.5 s, and reaching it takes five round trips.
	examineTimeout = 4 * time.Second
	// examineIntervalMin limits the load that clients can cause. With examineTimeout, it stays
	// below the 5 s that they wait for a response.
	examineIntervalMin = 500 * time.Millisecond
)

// An examination is a poll for which the members test their work.
type examination struct {
	done   chan struct{} // closed when survey is set
	survey Survey
}

// Examine returns the state of the cluster, from evidence that was all gathered after the call.
// Each member commits a command, and each voter opens a new connection to every other. It takes
// less than 5 s, or five heartbeat timeouts if that is more. If all is well, it takes a dozen round
// trips.
func (m *Monitor) Examine() *Survey {
	m.mu.Lock()
	if m.next == nil {
		m.next = &examination{done: make(chan struct{})}
		time.AfterFunc(time.Until(m.examined.Add(examineIntervalMin)), m.examine)
	}
	e := m.next
	m.mu.Unlock()
	<-e.done
	return &e.survey
}

// examine runs the next examination. Later callers wait for another, which can overlap with it.
func (m *Monitor) examine() {
	m.mu.Lock()
	e, earlier := m.next, m.last
	m.next, m.examined = nil, time.Now()
	m.mu.Unlock()
	defer close(e.done)
	defer m.panics.Contain("HTTP", nil)
	e.survey = m.gather(m.node.Examine, examineTimeout, &earlier)
	e.survey.examined, e.survey.Time = true, time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = e.survey
}
