package top

// pause does nothing: Windows has no job control.
func (s *screen) pause() {}
