//go:build !unix

package child

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
)

// Check rejects every command. Windows, for example, has no process groups that can reliably be
// killed before the lock has another holder.
func Check(string, []string, []string) error {
	return fmt.Errorf("lockd run cannot terminate a process tree on %s, so the command could outlive its lock: "+
		"use Linux or WSL, or lock from within the program, with the Go client or HTTP", runtime.GOOS)
}

// ParseSignal rejects every signal.
func ParseSignal(string) (syscall.Signal, error) { return 0, errors.ErrUnsupported }

// Check rejects every command, so these are never reached.

func Run(Grant, Command) (Result, error) { return Result{}, errors.ErrUnsupported }
func Notify(signals chan<- os.Signal)    { signal.Notify(signals, os.Interrupt) }
func Privileged(string) string           { return "" }
func ExitBySignal(syscall.Signal, bool)  {}
func PassOn(_, _ *os.File) error         { return errors.ErrUnsupported }
func IsInterrupt(os.Signal) bool         { return true }
func EndsWait(os.Signal) bool            { return true }
func IsContainerMain() bool              { return false }
