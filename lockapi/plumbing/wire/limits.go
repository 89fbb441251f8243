package wire

// Protocol limits, for both client and server.
const (
	// FrameSizeMax is the maximum size of a stream message, which bounds the memory needed to
	// receive one. A larger one ends the stream, so no later release can raise it.
	FrameSizeMax = 1 << 20
	// CommandSizeMax is the size of the largest command that fits behind the others in a frame.
	CommandSizeMax = FrameSizeMax - 2*packSize
	// packSize is the size at which a frame is sealed, so that the receiver can read it while the
	// next one is being written. One more command still keeps it below FrameSizeMax.
	packSize = 64 << 10
	// spareSizeMax limits the buffer that an idle stream keeps for its next frame.
	spareSizeMax = 16 << 10
	// refusedOverhead is roughly the memory that a refusal takes in addition to its encoded size.
	refusedOverhead = 128
	// StreamSessionsMax is the maximum number of sessions on one stream. It is more than one
	// process can keep alive.
	StreamSessionsMax = 1 << 18
	// InspectSizeMax is the maximum size of a page of locks. No lock is added after pageSizeCutoff
	// bytes, but the last one may have 65,536 waiters.
	InspectSizeMax = 64 << 20
	pageSizeCutoff = 4 << 20
	// eventsPerMessage keeps typical messages below 100 KB, and messages with Redis values below
	// WatchSizeMax.
	eventsPerMessage = 500
	// WatchSizeMax is the maximum size of an Events message.
	WatchSizeMax = 32 << 20
)
