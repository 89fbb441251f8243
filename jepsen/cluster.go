package jepsen

import (
	"errors"
	"regexp"
	"time"
)

// ErrNoFault means that Cluster.Only selects no fault that is possible without root.
var ErrNoFault = errors.New("no fault to inject")

// A Cluster configures a test of lockd processes on this host, which needs Linux but no root. The
// nodes end with the test, or with this process.
type Cluster struct {
	Lockd    string         // path of the program
	Dir      string         // an empty directory; it keeps each node's log
	Nodes    int            // at least 3
	Workload string         // see workload.Names
	Time     time.Duration  // how long faults are injected
	Seed     uint64         // determines the faults and operations, but not their timing
	Only     *regexp.Regexp // selects faults by name; nil means all
	Log      func(string)   // if not nil, is called for each fault and each step
}

// RootAdds says what a Cluster does not test.
const RootAdds = `A kill does not test fsync, because the kernel keeps a dead process's writes.
As root, make jepsen adds power failures, failing fsyncs, full, slow and hung
disks, real packet loss, TLS, and clients of every protocol.`

// DemoExplanation says why Cluster.Demo ends with a violation.
const DemoExplanation = `This demo breaks the lock on purpose. It copies every node's disk, lets client 1
take a lock, and restarts all nodes from the copies. The cluster has then
forgotten that grant, and gives the lock to client 2 as well.
lockd's guarantees exclude this fault: see "If all disks are lost" in
docs/reference/guarantees.md.`
