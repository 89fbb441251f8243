package child

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// eofDelay is how long a script has to die of SIGTERM, so that its children get theirs.
const eofDelay = time.Second

// keepInputsOpen precedes a signal for the command alone, which can itself be a pipe's writer.
func (p *process) keepInputsOpen() { delayEOF(p.descendants()) }

// delayEOF keeps the pipes that the processes have as standard input open for eofDelay.
//
// Orphans get SIGTERM one by one. In "pg_dump | upload.sh", the uploader would otherwise reach the
// end of its input before its turn, and store a truncated dump as if it were complete.
func delayEOF(processes []processInfo) {
	for _, r := range processes {
		input := fmt.Sprintf("/proc/%d/fd/0", r.pid)
		if target, err := os.Readlink(input); err != nil || !strings.HasPrefix(target, "pipe:") {
			continue
		}
		if fd, err := unix.Open(input, unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0); err == nil {
			time.AfterFunc(eofDelay, func() { _ = unix.Close(fd) })
		}
	}
}
