package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
)

const (
	// auditQueueMax limits the lines waiting to be written. Further lines are dropped and counted.
	auditQueueMax = 4096
	// auditLinesMax limits the lines per second, so that a client cannot fill the disk with
	// denials.
	auditLinesMax = 1000
	// auditNamesMax limits the names in one line.
	auditNamesMax = 16
	// auditCloseMax is how long Close waits for a slow disk or reader.
	auditCloseMax = time.Second
)

// An Audit is a log of denied requests and operator actions, with one JSON object per line. Writing
// to it never blocks. It reopens its file if the file is moved or removed.
type Audit struct {
	path    string    // "" means that it writes to out
	file    *os.File  // nil without a path
	out     io.Writer // nil means that it writes to logger
	logger  *slog.Logger
	queue   chan auditLine
	dropped atomic.Int64
	failed  bool // the last write failed, and that was logged
	stop    chan struct{}
	stopped chan struct{}
}

// An auditLine is one audit log record.
type auditLine struct {
	Time     time.Time `json:"time"`
	Identity string    `json:"identity"` // "" for an anonymous client
	Peer     string    `json:"peer"`
	Protocol string    `json:"protocol"`
	Action   string    `json:"action"`
	Names    []string  `json:"names,omitempty"`
	Outcome  string    `json:"outcome"` // denied, done, failed, or missing (for dropped lines)
	Reason   string    `json:"reason,omitempty"`
}

// OpenAudit opens the audit log at path, creating the file if necessary. The path "-" selects out
// or, if that is nil, the logger.
func OpenAudit(path string, out io.Writer, logger *slog.Logger) (*Audit, error) {
	a := &Audit{
		out: out, logger: logger, queue: make(chan auditLine, auditQueueMax), stop: make(chan struct{}),
		stopped: make(chan struct{}),
	}
	if path != "-" {
		a.path = path
		if err := a.open(); err != nil {
			return nil, err
		}
	}
	go a.run()
	return a, nil
}

// Close flushes pending lines and closes the file. It drops later lines, and any that cannot be
// written within a second.
func (a *Audit) Close() {
	close(a.stop)
	select {
	case <-a.stopped:
	case <-time.After(auditCloseMax):
	}
}

// open opens the file. On error, the previous one stays in use.
func (a *Audit) open() error {
	file, err := os.OpenFile(a.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err == nil {
		a.file, a.out = file, file
	}
	return err
}

type effectKey struct{}

// WithEffect returns a context for an operator's request, and the string that SetEffect sets.
func WithEffect(ctx context.Context) (context.Context, *string) {
	effect := new(string)
	return context.WithValue(ctx, effectKey{}, effect), effect
}

// SetEffect records what the request with this context has changed, for the audit log.
func SetEffect(ctx context.Context, text string) {
	if effect, ok := ctx.Value(effectKey{}).(*string); ok {
		*effect = text
	}
}

// ForcedEffect describes a forced release. A session or token of 0 means unspecified.
func ForcedEffect(session api.SessionID, token api.Token, ended int) string {
	text := fmt.Sprintf("holds ended: %d", ended)
	if session != 0 {
		text += fmt.Sprintf(", only of session %d", session)
	}
	if token != 0 {
		text += fmt.Sprintf(", only with token %d", token)
	}
	return text
}

// record adds a line, or counts it as dropped.
func (c *Caller) record(action string, names []string, effect string, outcome error) {
	a := c.authorizer.audit
	if a == nil {
		return
	}
	l := auditLine{Time: time.Now().UTC(), Identity: c.Identity(), Protocol: c.protocol, Action: action, Outcome: "done"}
	l.Names = append(l.Names, names[:min(len(names), auditNamesMax)]...)
	if c.from != nil {
		l.Peer = c.from.String()
	}
	l.Reason = effect
	if outcome != nil {
		l.Outcome, l.Reason = "failed", outcome.Error()
	}
	if denied := (*Denied)(nil); errors.As(outcome, &denied) {
		l.Outcome = "denied"
	}
	select {
	case a.queue <- l:
	default:
		a.dropped.Add(1)
	}
}

func (a *Audit) run() {
	defer close(a.stopped)
	if a.path != "" {
		defer func() { a.closeFile(a.file) }()
	}
	second, lines := time.Now(), 0
	for {
		select {
		case l := <-a.queue:
			lines++
			if lines > auditLinesMax {
				select {
				case <-time.After(time.Second - time.Since(second)):
				case <-a.stop:
				}
			}
			if time.Since(second) >= time.Second {
				second, lines = time.Now(), 1
			}
			a.write(l)
		case <-a.stop:
			for len(a.queue) > 0 {
				a.write(<-a.queue)
			}
			return
		}
	}
}

// write writes a line, preceded by a count of dropped lines if there were any.
func (a *Audit) write(l auditLine) {
	err := a.follow()
	if missing := a.dropped.Load(); err == nil && missing > 0 {
		if err = a.print(&auditLine{
			Time: l.Time, Outcome: "missing", Reason: fmt.Sprintf("%d lines were dropped", missing),
		}); err == nil {
			a.dropped.Add(-missing)
		}
	}
	if err == nil {
		err = a.print(&l)
	}
	if err != nil {
		a.dropped.Add(1)
		if !a.failed {
			a.logger.Error("cannot write the audit log: dropping lines until it recovers", "error", err)
		}
	}
	a.failed = err != nil
}

func (a *Audit) print(l *auditLine) error {
	if a.out == nil {
		a.logger.Info("lockd audit", "identity", l.Identity, "peer", l.Peer, "protocol", l.Protocol, "action", l.Action,
			"names", l.Names, "outcome", l.Outcome, "reason", l.Reason)
		return nil
	}
	text, _ := json.Marshal(l) // cannot fail for these field types
	_, err := a.out.Write(append(usertext.EscapeJSON(text), '\n'))
	return err
}

// follow reopens the file if it was moved or removed.
func (a *Audit) follow() error {
	if a.path == "" {
		return nil
	}
	there, err := os.Stat(a.path)
	ours, err2 := a.file.Stat()
	if err == nil && err2 == nil && os.SameFile(there, ours) {
		return nil
	}
	old := a.file
	if err := a.open(); err != nil {
		return err
	}
	a.closeFile(old)
	return nil
}

// closeFile logs a failure, because file systems such as NFS report failed writes only on close.
func (a *Audit) closeFile(file *os.File) {
	if err := file.Close(); err != nil {
		a.logger.Error("cannot close the audit log: its last lines might be lost", "error", err)
	}
}
