//go:build linux

package suite

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"sync"

	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit/revision"
)

// A Need is something that a workload needs of the host.
type Need struct {
	Name   string
	advice string // how to get it
	probe  func() error
}

// Check returns nil if this host has what is needed, or an error that says how to get it.
func (n Need) Check() error {
	if err := n.probe(); err != nil {
		return fmt.Errorf("%s (%w): %s", n.Name, err, n.advice)
	}
	return nil
}

var (
	needRoot = Need{"root", "run it as root, on a host with network namespaces and loop devices, after make deps",
		sync.OnceValue(testbed.Supported)}
	needSource = Need{"the source tree", "install Go, and run it in a checkout of lockd", func() error {
		_, err := sourceRoot()
		return err
	}}
	needHistory = Need{"git history", "run it in a clone, or set TEST_PREVIOUS to the previous release's source",
		func() error { return revision.CheckPreviousRelease(context.Background()) }}
	needAMD64 = Need{"amd64", "run it on such a host", func() error {
		if runtime.GOARCH != "amd64" {
			return errors.New("this is " + runtime.GOARCH)
		}
		return nil
	}}

	needPython = needProgram("python3")
	needNode   = needProgram("node")
	needRedis  = needProgram("redis-server")
)

func needProgram(name string) Need {
	return Need{name, "make deps installs it", func() error {
		if _, err := exec.LookPath(name); err != nil {
			return errors.New("not in PATH")
		}
		return nil
	}}
}
