package wait

// Wake signals on a channel of capacity 1, on which one goroutine waits. It does not block: one signal is as good as several.
func Wake(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
