package wire

// Limits of the protocol, for client and server.
const (
	// FrameSizeMax is the maximum size of a message on a stream, and so of the memory to receive
	// one.
	FrameSizeMax = 1 << 20
	// packSize is the size at which a frame is complete, so that the receiver can read it while the
	// next one is written. With one more command it is still smaller than FrameSizeMax.
	packSize = 64 << 10
	// spareSizeMax limits the buffer that an idle stream keeps for its next frame.
	spareSizeMax = 16 << 10
	// refusedOverhead is roughly the memory that a refusal takes in addition to its encoded size.
	refusedOverhead = 128
	// StreamSessionsMax is the maximum number of sessions on one stream. One process can keep fewer alive.
	StreamSessionsMax = 1 << 18
	// InspectSizeMax is the maximum size of a decoded page of locks. A page gets no further lock
	// after pageSizeCutoff bytes, but its last lock may have 65,536 waiters.
	InspectSizeMax = 64 << 20
	// SnapshotPartMax is the size of one part of a backup.
	SnapshotPartMax = 64 << 10
	pageSizeCutoff  = 4 << 20
	// eventsPerMessage keeps messages of usual events below 100 KB, and those with the values of Redis clients below WatchSizeMax.
	eventsPerMessage = 500
	// WatchSizeMax is the maximum size of a message of events.
	WatchSizeMax = 32 << 20
)
