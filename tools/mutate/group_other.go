//go:build !unix

package main

import "os/exec"

func inProcessGroup(*exec.Cmd) (kill func()) { return func() {} }
