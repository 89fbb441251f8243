//go:build !windows

package bench

// PrivateMemory returns the bytes that are not shared with other processes.
func (p Processes) PrivateMemory() (bytes float64) {
	for _, process := range p.live() {
		maps, _ := process.ProcSMapsRollup()
		bytes += float64(maps.PrivateClean + maps.PrivateDirty)
	}
	return bytes
}
