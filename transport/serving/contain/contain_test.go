package contain

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A panic closes only its own connection. Stack traces are logged at a limited rate.
func TestContain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		p, closed := New(slog.New(slog.NewTextHandler(&log, nil))), 0
		serve := func(fails bool) {
			defer p.Contain("test", func() { closed++ })
			if fails {
				panic("a bug: " + strings.Repeat("x", 10*valueSizeMax))
			}
		}
		for range 3 {
			serve(true)
		}
		serve(false)
		if lines := strings.Count(log.String(), "\n"); closed != 3 || p.Total() != 3 || lines != 1 ||
			!strings.Contains(log.String(), "TestContain") {
			t.Errorf("%d closed, %d counted, and the log has %d lines:\n%s", closed, p.Total(), lines, &log)
		}
		if log.Len() > 20*valueSizeMax {
			t.Errorf("the log has %d bytes of one panic", log.Len())
		}
		log.Reset()
		time.Sleep(reportInterval)
		serve(true)
		if !strings.Contains(log.String(), "others_since_last_report=2") {
			t.Errorf("got %v; want a text with %q", log.String(), "others_since_last_report=2")
		}
	})
}
