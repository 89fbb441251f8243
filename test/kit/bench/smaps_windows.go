package bench

// PrivateMemory returns 0, like the other methods on a system without /proc.
func (Processes) PrivateMemory() float64 { return 0 }
