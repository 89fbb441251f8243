package machine

// A signal wakes all goroutines that wait for a change. Its owner's lock guards it.
type signal struct{ next chan struct{} } // nil without waiters

// wait returns a channel that is closed at the next change.
func (s *signal) wait() <-chan struct{} {
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

func (s *signal) wake() {
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}
