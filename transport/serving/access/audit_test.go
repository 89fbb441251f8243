package access

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// A node can stop even if the audit log's reader is stuck.
func TestStuckAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, stuck := io.Pipe()
		defer unread.Close()
		a, err := OpenAudit("-", stuck, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		a.queue <- auditLine{Action: "x"}
		start := time.Now()
		a.Close()
		if took := time.Since(start); took > time.Minute {
			t.Errorf("it took %v", took)
		}
	})
}

// A client cannot fill the disk: each second admits the same number of lines.
func TestAuditRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out kit.LogBuffer
		a, err := OpenAudit("-", &out, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		defer a.Close()
		time.Sleep(time.Second / 2)
		for range 3*auditLinesMax + 1 {
			a.queue <- auditLine{}
		}
		for second, want := range []int{auditLinesMax, auditLinesMax, auditLinesMax, 1} {
			synctest.Wait()
			if got := strings.Count(out.Take(), "\n"); got != want {
				t.Errorf("%d lines in second %d, want %d", got, second, want)
			}
			time.Sleep(time.Second)
		}
	})
}

// Each outage is logged once, and the lines that it cost are counted when it ends.
func TestAuditOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log kit.LogBuffer
		dir := t.TempDir()
		path := filepath.Join(dir, "audit")
		a, err := OpenAudit(path, nil, slog.New(slog.NewTextHandler(&log, nil)))
		require.NoError(t, err)
		write := func() { a.queue <- auditLine{Action: "x"}; synctest.Wait() }
		for range 2 {
			file := a.file
			write()
			if a.file != file {
				t.Error("the file was reopened although it had not moved")
			}
			require.NoError(t, os.RemoveAll(dir))
			for _, want := range []int{1, 0} {
				write()
				if got := log.Take(); strings.Count(got, "error=\"open ") != want {
					t.Errorf("logged %q, want %d errors", got, want)
				}
			}
			require.NoError(t, os.Mkdir(dir, 0o700))
			write()
			text, _ := os.ReadFile(path)
			if got := auditLines(t, text); len(got) != 2 || got[0].Reason != "2 lines were dropped" {
				t.Errorf("after the outage: %s", text)
			}
			if file.Close() == nil {
				t.Error("the removed file was still open")
			}
		}
		a.Close()
		if a.file.Close() == nil {
			t.Error("the file was still open after Close")
		}
	})
}

func TestForcedEffect(t *testing.T) {
	for _, c := range [][2]string{
		{ForcedEffect(0, 0, 2), "holds ended: 2"},
		{ForcedEffect(3, 4, 1), "holds ended: 1, only of session 3, only with token 4"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
