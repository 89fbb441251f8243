//go:build linux

package lockdrun

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
)

// toolArgument makes the test binary act as the table's tool.
const toolArgument = "-tool"

// script runs the tool. It dies of any signal, but first notes it in the file "script".
const script = `
for name in HUP INT TERM USR1; do
	trap "echo $name >>script; trap - $name; kill -$name $$" $name
done
"$@" &
wait`

func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != toolArgument {
		kit.RestoreSignals()
		os.Exit(m.Run())
	}
	if err := tool(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// tool notes its signals in the file "tool", until it can rename the file "finish" to "finished".
func tool() error {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, unix.SIGHUP, unix.SIGINT, unix.SIGTERM, unix.SIGUSR1)
	log, err := os.Create("tool")
	if err != nil {
		return err
	}
	defer log.Close()
	systemd := io.Discard
	if path := os.Getenv("NOTIFY_SOCKET"); path != "" {
		if systemd, err = net.Dial("unixgram", path); err != nil {
			return err
		}
	}
	for os.Rename("finish", "finished") != nil {
		_, _ = io.WriteString(systemd, "READY=1\nWATCHDOG=1")
		select {
		case sig := <-signals:
			fmt.Fprintln(log, strings.TrimPrefix(unix.SignalName(sig.(unix.Signal)), "SIG"))
		case <-time.After(50 * time.Millisecond):
		}
	}
	return nil
}
