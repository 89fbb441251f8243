package storage

import (
	"context"

	"github.com/lockd-io/lockd/internal/wait"
)

// reclaimWrites is how many writes' time a step of reclaiming gets: for its reads, the append
// before it, and its two transactions. An append that waits for it notices a hung disk sooner.
const reclaimWrites = 4

// A pagedLog is a log that reuses the space of deleted entries, instead of returning it to the
// disk. boltlog.Log documents the methods.
type pagedLog interface {
	Reclaimable() bool
	Reclaim() error
	SetAvailable(bytes int64)
	Crowded() bool
}

// startReclaiming frees the pages of deleted entries in the background, so that neither a snapshot
// nor its installation waits for that. stop waits only for the current step, unless that hangs.
func startReclaiming(log pagedLog, f *failStop, room *space) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	f.deleted = make(chan struct{}, 1)
	running, ended := context.WithCancel(context.Background())
	go func() {
		defer ended()
		for ctx.Err() == nil {
			if !log.Reclaimable() {
				select {
				case <-ctx.Done():
				case <-f.deleted:
				}
				continue
			}
			if f.writeWithin(reclaimWrites, "compact the log", nil, log.Reclaim) != nil {
				return // the storage has stopped
			}
			room.stored(nil) // a full node does not campaign, so no append might come to find the room
		}
	}()
	return func() {
		cancel()
		for running.Err() == nil && !f.writeHangs() {
			wait.For(running, nil, wait.Beat)
		}
	}
}

// Crowded reports whether the log needs a snapshot, with few entries kept behind it, to stay within
// the space that it has.
func (s *Storage) Crowded() bool { return s.space.paged != nil && s.space.paged.Crowded() }

// Crowding returns a channel that receives when the log becomes crowded. While it stays so, the
// channel receives again at the first append after each CheckSpace.
func (s *Storage) Crowding() <-chan struct{} { return s.space.crowding }

// noteCrowding signals if a write has made the log crowded.
func (s *space) noteCrowding() {
	crowded := s.paged != nil && s.paged.Crowded()
	if before := s.crowded.Swap(crowded); crowded && !before {
		wait.Wake(s.crowding)
	}
}

// limitLog tells a paged log how much of the free space the next snapshot does not need.
func (s *space) limitLog(free, snapshot int64) {
	if s.paged != nil {
		unreserved := max(0, snapshot-s.reserved())
		s.paged.SetAvailable(max(0, free-unreserved))
	}
}
