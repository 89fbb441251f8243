package serve

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/statelog"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// Non-loopback addresses need a key, and either TLS or --insecure. That includes wildcards and
// every host name except localhost, whatever it resolves to.
func TestOffLoopback(t *testing.T) {
	for address, loopback := range map[string]bool{
		"127.0.0.1:7600": true, "127.8.8.8:7600": true, "[::1]:7600": true, "localhost:7600": true,
		":7600": false, "0.0.0.0:7600": false, "[::]:7600": false, "10.0.0.1:7600": false,
		"node-1:7600": false, "localhost.example:7600": false, "loopback:7600": false,
	} {
		if onLoopback(address) != loopback {
			t.Errorf("%s is on loopback: %v", address, !loopback)
		}
		for _, flags := range []serveFlags{{}, {insecure: true}, {tls: certs.Files{CA: "ca.pem"}}} {
			for _, set := range []func(){
				func() { flags.config.Listen, flags.config.Advertise = address, "" },
				func() { flags.config.Listen, flags.config.Advertise = "127.0.0.1:7600", address },
			} {
				set()
				flags.config.ID, flags.config.DataDir, flags.config.Logger = "a", "data", slog.New(slog.DiscardHandler)
				err, wanted := flags.check(), "--insecure"
				if flags.insecure || flags.tls.Given() {
					wanted = "--cluster-key-file"
				}
				if loopback && err != nil || !loopback && (err == nil || !strings.Contains(err.Error(), wanted)) {
					t.Errorf("%+v: got %v; want success on loopback, and otherwise %q", flags.config, err, wanted)
				}
			}
		}
	}
}

// A blocked journal is abandoned, so that the node keeps applying entries.
func TestStuckJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, stuck := io.Pipe()
		j := &journal{
			to: stuck, entries: make(chan statelog.Entry, journalQueue), stop: make(chan struct{}), stopped: make(chan struct{}),
			log: slog.New(slog.DiscardHandler),
		}
		go j.run()
		start := time.Now()
		for i := range 3 * journalQueue {
			j.add(fsm.Check{Index: api.Index(i)})
		}
		j.close()
		if took := time.Since(start); took > time.Minute || !j.ended.Load() {
			t.Errorf("the node waited for %v", took)
		}
		_ = unread.Close()
		<-j.stopped
	})
}
