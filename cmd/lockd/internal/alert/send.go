package alert

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"time"

	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/lockapi"
)

const (
	// sendTimeout ends a COMMAND that hangs, which would otherwise keep every host from checking.
	sendTimeout = 20 * time.Second
	// exitGrace is the time between SIGTERM and SIGKILL.
	exitGrace = 2 * time.Second
)

// send runs COMMAND with the report on its standard input. After an error, the message might or
// might not have arrived.
func (f *alertFlags) send(grant *lockapi.Grant, r *jobsReport, stderr io.Writer) error {
	path, err := exec.LookPath(f.args[0])
	if err != nil {
		return err
	}
	message := []byte(r.Text)
	if f.asJSON {
		if message, err = json.Marshal(r); err != nil {
			return err
		}
	}
	input, err := feed(append(message, '\n'))
	if err != nil {
		return err
	}
	defer input.Close()
	signals := make(chan os.Signal, 8)
	child.Notify(signals)
	defer signal.Stop(signals)
	result, err := child.Run(grant, child.Command{
		Path: path, Args: f.args, Env: f.Inherit(os.Environ()), Files: [3]*os.File{input, os.Stdout, os.Stderr},
		Limit: sendTimeout, Grace: exitGrace, LeaseGrace: exitGrace, Signals: signals,
		Warn: func(text string) { fmt.Fprintf(stderr, "lockd: %s: %s\n", f.args[0], text) },
	})
	switch {
	case err != nil:
		return err
	case result.TimedOut:
		return fmt.Errorf("terminated after %v", sendTimeout)
	case result.Lost, result.NotStarted:
		return errors.New("the lock was lost")
	case result.Code != 0 || result.Stopped:
		return fmt.Errorf("exit code %d", result.Code)
	}
	return nil
}

// feed returns a pipe that has the message. A pipe works even if the disk is full, which is a
// common reason for jobs to fail.
func feed(message []byte) (*os.File, error) {
	input, output, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	go func() {
		defer output.Close()
		_, _ = output.Write(message) // COMMAND need not read it
	}()
	return input, nil
}
