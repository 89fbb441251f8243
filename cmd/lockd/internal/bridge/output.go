package bridge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// diagnosisInterval is how old the store's last response can be in a client's error.
const diagnosisInterval = 250 * time.Millisecond

// A message is a line of the standard output.
type message struct {
	// The first message has these, unless it has an Error.
	Port      int    `json:"port,omitempty"`
	AuthToken string `json:"auth_token,omitempty"`
	Proof     string `json:"proof,omitempty"`
	NoValues  string `json:"no_values,omitempty"` // the error for reading a stored value

	Warning   string  `json:"warning,omitempty"`
	Diagnosis *string `json:"diagnosis,omitempty"` // why the store fails; empty once it works again

	// The bridge exits after these.
	Status string `json:"status,omitempty"`
	Error  string `json:"error,omitempty"`
}

// An output writes messages for the client. It blocks if the client does not read.
type output struct {
	mu sync.Mutex // guards to
	to io.Writer
}

func (o *output) send(m message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_ = json.NewEncoder(o.to).Encode(m) // the client has exited, so the input ends too
}

// fail reports why the bridge exits.
func (o *output) fail(err error) {
	status := "invalid"
	switch {
	case isTemporary(err):
		status = "retry"
	case errors.Is(err, backend.ErrUnsupported):
		status = "unsupported"
	}
	o.send(message{Status: status, Error: err.Error()})
}

// followDiagnosis reports each change of the store's diagnosis. It never returns.
func (o *output) followDiagnosis(d backend.Diagnoser) {
	var reported string
	for range time.Tick(diagnosisInterval) {
		var text string
		if err := d.Diagnose(); err != nil {
			text = err.Error()
		}
		if text != reported {
			reported = text
			o.send(message{Diagnosis: &text})
		}
	}
}

// warnings is a slog.Handler that passes a backend's warnings to the client.
type warnings struct{ out *output }

func (warnings) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (w warnings) WithAttrs([]slog.Attr) slog.Handler             { return w }
func (w warnings) WithGroup(string) slog.Handler                  { return w }

func (w warnings) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	for a := range r.Attrs {
		text += fmt.Sprintf("; %s: %v", a.Key, a.Value)
	}
	w.out.send(message{Warning: text})
	return nil
}
