package wait

// Wake signals the goroutine that waits on a channel of capacity 1. It never blocks: signals
// coalesce.
func Wake(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
