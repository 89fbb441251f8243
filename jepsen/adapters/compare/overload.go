package main

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/lockd-io/lockd/test/kit/volume"
)

const (
	// lagMax is a client's usual safety margin. If the host delays this process, which forwards
	// every packet, or a disk for longer, that is a second fault, and not the service's.
	lagMax        = ttl / 10
	lagInterval   = 200 * time.Millisecond
	probeDiskSize = 16 << 20
	discardsMax   = 10 // per cell
)

var errOverloaded = errors.New("the host was overloaded: lower -parallel, or stop other programs")

// lagDuring calls do, and meanwhile keeps writing to a disk like the servers', which no fault
// touches. It returns the longest time that waking up and one synchronous write took.
func lagDuring(do func() error) (longest time.Duration, err error) {
	dir, err := os.MkdirTemp("", "lockd-probe-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	disk, err := volume.New(dir, probeDiskSize)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, disk.Unmount()) }()
	probe, err := os.OpenFile(filepath.Join(disk.Dir, "probe"), os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o600)
	if err != nil {
		return 0, err
	}
	defer probe.Close()

	done := make(chan error)
	last := time.Now()
	go func() { done <- do() }()
	for running := true; running; last = time.Now() {
		var failed error
		select {
		case failed = <-done:
			running = false
		case <-time.After(lagInterval):
			_, failed = probe.WriteAt([]byte{1}, 0)
		}
		err = errors.Join(err, failed)
		longest = max(longest, time.Since(last)-lagInterval)
	}
	return longest, err
}
