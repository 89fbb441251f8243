package etcd

import "time"

const (
	// requestTimeout is how long a request waits for a leader. It matches etcd's timeout, after
	// which clients fail over. The node might be partitioned, and most clients set no deadline.
	requestTimeout = 7 * time.Second
	// watchStartTimeout is how long a new watch waits for a leader. Its stream is blocked
	// meanwhile.
	watchStartTimeout = 500 * time.Millisecond
	// progressInterval is the interval between progress notifications, from which a client can
	// resume on another node. It is shorter than etcd's because the history is shorter.
	progressInterval = 30 * time.Second
	// messageSize is the approximate limit on a watch response, unless one revision is larger.
	// Every stream whose client does not read keeps one response in memory.
	messageSize = 64 << 10
)
