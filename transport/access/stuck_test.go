package access

import (
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// A node can stop even if the audit log's reader is stuck.
func TestStuckAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, stuck := io.Pipe()
		defer unread.Close()
		a, err := OpenAudit("-", stuck, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		a.queue <- auditLine{Action: "x"}
		start := time.Now()
		a.Close()
		if took := time.Since(start); took > time.Minute {
			t.Errorf("it took %v", took)
		}
	})
}
