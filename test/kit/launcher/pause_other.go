//go:build !unix

package launcher

import "os"

// trackPause does nothing, because no signal pauses a process here.
func (*Process) trackPause(os.Signal) {}
