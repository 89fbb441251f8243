// Package harness has what programs share that compare the speed of two services: clusters of processes on this
// machine, how much CPU time and memory they use, a client of the Redis protocol, and medians of the ratios of
// neighboring measurements, from which other work on the machine cancels out.
//
// It imports only the standard library, so that modules of their own can use it without further requirements.
package harness

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Servers are the processes of a service.
type Servers struct {
	Addresses []string // of the nodes, for clients
	processes []*exec.Cmd
}

// Launch starts processes. What they print about errors goes to this program's standard error.
func Launch(addresses []string, commands ...*exec.Cmd) (*Servers, error) {
	s := &Servers{Addresses: addresses}
	for _, c := range commands {
		c.Stderr = os.Stderr
		if err := c.Start(); err != nil {
			s.Kill()
			return nil, err
		}
		s.processes = append(s.processes, c)
	}
	return s, nil
}

// Kill ends all processes, whose data is no longer needed.
func (s *Servers) Kill() {
	for _, p := range s.processes {
		_ = p.Process.Kill()
	}
	for _, p := range s.processes {
		_ = p.Wait()
	}
}

// CPUTime is what all processes have used so far.
func (s *Servers) CPUTime() (time.Duration, error) {
	ticks := 0
	for _, p := range s.processes {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Process.Pid))
		if err != nil {
			return 0, err
		}
		fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // from the third on
		for _, field := range fields[11:13] {                                     // user and system time
			n, err := strconv.Atoi(field)
			if err != nil {
				return 0, err
			}
			ticks += n
		}
	}
	return time.Duration(ticks) * 10 * time.Millisecond, nil
}

// Memory is the resident memory of a process in bytes, on average.
func (s *Servers) Memory() (float64, error) {
	sum := 0.0
	for _, p := range s.processes {
		one, err := memoryOf(p)
		if err != nil {
			return 0, err
		}
		sum += one
	}
	return sum / float64(len(s.processes)), nil
}

// MemoryOf is the resident memory of the process with an address.
func (s *Servers) MemoryOf(address string) (float64, error) {
	return memoryOf(s.processes[slices.Index(s.Addresses, address)])
}

func memoryOf(p *exec.Cmd) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.Process.Pid))
	if err != nil {
		return 0, err
	}
	var size, pages int
	_, err = fmt.Sscan(string(text), &size, &pages)
	return float64(pages * os.Getpagesize()), err
}

// FreeAddresses are on loopback, and different, because all are in use until the end.
func FreeAddresses(n int) (all []string, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		all = append(all, l.Addr().String())
	}
	return all, nil
}

// Lockd starts three nodes of a build of lockd with their data in dir, and does not wait for them. flags, unless nil, returns
// further ones for a node.
func Lockd(program, dir string, flags func(id string) []string) (*Servers, error) {
	addresses, err := FreeAddresses(3)
	if err != nil {
		return nil, err
	}
	var commands []*exec.Cmd
	for i, address := range addresses {
		id := nodeID(i)
		arguments := []string{"serve", "--node-id", id, "--data-dir", filepath.Join(dir, id), "--listen", address, "--join",
			strings.Join(addresses, ","), "--bootstrap-expect", "3", "--no-gossip", "--log-level", "error"}
		if flags != nil {
			arguments = append(arguments, flags(id)...)
		}
		commands = append(commands, exec.Command(program, arguments...))
	}
	return Launch(addresses, commands...)
}

func nodeID(i int) string { return fmt.Sprint("n", i+1) }

// Leader waits until all nodes of lockd serve clients, and returns the address of the one that leads. It asks by HTTP, without TLS.
func (s *Servers) Leader(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		var status struct{ Leader string }
		ready := 0
		for _, address := range s.Addresses {
			if _, err := Get(ctx, "http://"+address+"/readyz"); err == nil {
				ready++
			}
		}
		text, err := Get(ctx, "http://"+s.Addresses[0]+"/v1/status")
		if err == nil {
			err = json.Unmarshal(text, &status)
		}
		for i, address := range s.Addresses {
			if ready == len(s.Addresses) && status.Leader == nodeID(i) {
				return address, nil
			}
		}
		select {
		case <-ctx.Done():
			return "", errors.Join(fmt.Errorf("%s: %d of %d nodes are ready, the leader is %q", s.processes[0].Path, ready, len(s.Addresses), status.Leader), err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Get reads a page. Another status than 200 is an error.
func Get(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var text bytes.Buffer
	if _, err := text.ReadFrom(response.Body); err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, response.Status)
	}
	return text.Bytes(), nil
}
