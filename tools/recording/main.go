// Command recording generates docs/recording.svg, the README's animation, from a real run: two
// commands contend for one lock, the cluster's leader is killed, and the lock survives.
//
//	go run ./tools/recording bin/lockd >docs/recording.svg
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/lockd-io/lockd/test/kit/launcher"
)

// report is the command that must not run concurrently with itself.
const report = "#!/bin/sh\necho \"report with token $LOCKD_TOKEN\"\nsleep 5\necho \"report is done\"\n"

// A recorder runs a cluster and records the output of its terminals.
type recorder struct {
	dir   string
	env   []string
	nodes launcher.Cluster
	began time.Time

	mu    sync.Mutex
	lines []line
}

// A line is one line of terminal output or input.
type line struct {
	terminal int
	at       time.Duration
	text     string
	typed    bool
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: recording PATH-OF-LOCKD >FILE.svg")
	}
	program, err := filepath.Abs(os.Args[1])
	check(err)
	dir, err := os.MkdirTemp("", "recording")
	check(err)
	defer os.RemoveAll(dir)
	s := &recorder{dir: dir}
	s.open(program)
	defer s.nodes.Kill()
	s.play()
	check(draw(os.Stdout, s.lines))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// open starts three nodes.
func (s *recorder) open(program string) {
	check(os.Symlink(program, filepath.Join(s.dir, "lockd")))
	check(os.WriteFile(filepath.Join(s.dir, "report.sh"), []byte(report), 0o755))
	var addresses []string
	for i := range 3 {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", 7660+10*i))
	}
	s.nodes = launcher.NewCluster(program, s.dir, addresses)
	check(s.nodes.Start())
	s.env = append(os.Environ(), "LOCKD_ENDPOINTS="+s.nodes.Endpoints(), "PATH="+s.dir+":"+os.Getenv("PATH"))
}

func (s *recorder) shell(command string) *exec.Cmd {
	c := exec.Command("sh", "-c", command)
	c.Dir, c.Env = s.dir, s.env
	return c
}

// play runs the scenario.
func (s *recorder) play() {
	i, err := s.nodes.AwaitLeader(context.Background())
	check(err)
	leader := s.nodes[i]
	s.env = append(s.env, fmt.Sprint("LEADER=", leader.Latest().PID()))
	s.began = time.Now()
	var reports sync.WaitGroup
	for terminal := range 2 {
		reports.Go(func() { s.run(terminal, "lockd run nightly -- ./report.sh") })
		time.Sleep(time.Second)
	}
	for _, command := range []string{"lockd show nightly", "kill -9 $LEADER   # " + leader.ID + " leads the cluster",
		"lockd show nightly"} {
		s.run(2, command)
		time.Sleep(1200 * time.Millisecond)
	}
	reports.Wait()
}

// run executes a command in a terminal.
func (s *recorder) run(terminal int, command string) {
	s.note(line{terminal: terminal, text: "$ " + command, typed: true})
	c := s.shell(command)
	out, err := c.StdoutPipe()
	check(err)
	c.Stderr = c.Stdout
	check(c.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		s.note(line{terminal: terminal, text: lines.Text()})
	}
	check(c.Wait())
}

func (s *recorder) note(l line) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l.at = time.Since(s.began)
	s.lines = append(s.lines, l)
}
