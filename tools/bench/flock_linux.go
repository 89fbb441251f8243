package main

import (
	"cmp"
	"os"
	"syscall"
	"time"
)

// flockCycle returns the mean microseconds to lock and unlock an open file.
func flockCycle(duration time.Duration) ([]float64, error) {
	file, err := os.CreateTemp("/dev/shm", "lockd-speed-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	fd := int(file.Fd())
	began, cycles := time.Now(), 0
	for ; err == nil && time.Since(began) < duration; cycles++ {
		err = cmp.Or(syscall.Flock(fd, syscall.LOCK_EX), syscall.Flock(fd, syscall.LOCK_UN))
	}
	return []float64{1e6 * time.Since(began).Seconds() / float64(cycles)}, err
}
