//go:build !linux

package main

import (
	"errors"
	"os"
	"os/exec"
)

func startChild(*exec.Cmd) error { return errors.New("paused clients need Linux") }

func stopSelf() {}

func resume(*os.Process) {}
