package clientdriver

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

const (
	lineSizeMax    = 1 << 20 // far above any response, but bounds a program that never ends a line
	stderrTailSize = 4 << 10 // enough for a stack trace

	// pipeTimeout bounds the wait for the pipes after an exit: a child may have inherited them.
	pipeTimeout = 2 * time.Second
)

// Options describe a program. Only Command is required.
type Options struct {
	Command []string  // the program and its arguments
	Env     []string  // added to this process's environment
	Stderr  io.Writer // gets a copy of the program's stderr

	// Trace is called with each line sent (">") and received ("<"), possibly concurrently.
	Trace func(direction string, line []byte)
}

// A Process is a running program, which is one client. Its methods are safe for concurrent use.
type Process struct {
	cmd    *exec.Cmd
	trace  func(direction string, line []byte)
	stderr tail
	wake   chan struct{} // for the writer
	done   chan struct{}

	err, violation error // set before done is closed

	mu      sync.Mutex // guards the fields below; never held across I/O
	lastID  ID
	calls   map[ID]*Call
	signals map[ID]*signals // of the acquires that were not refused or successfully released
	unsent  []byte          // a paused program does not read, and Send must not block
	closing bool
}

// Start starts a program in its own process group, which is killed when the program ends. The
// caller must call Kill in the end.
func Start(o Options) (*Process, error) {
	if len(o.Command) == 0 {
		return nil, errors.New("the client's command line is empty")
	}
	p := &Process{
		cmd: exec.Command(o.Command[0], o.Command[1:]...), trace: o.Trace,
		wake: make(chan struct{}, 1), done: make(chan struct{}),
		calls: map[ID]*Call{}, signals: map[ID]*signals{},
	}
	if p.trace == nil {
		p.trace = func(string, []byte) {}
	}
	stdout, output := io.Pipe()
	p.cmd.Env = append(os.Environ(), o.Env...)
	p.cmd.Stdout, p.cmd.Stderr = output, io.MultiWriter(&p.stderr, cmp.Or(o.Stderr, io.Discard))
	p.cmd.WaitDelay = pipeTimeout
	isolate(p.cmd)
	stdin, err := p.cmd.StdinPipe()
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start the client: %w", err)
	}
	go p.write(stdin)
	go p.supervise(stdout, output)
	return p, nil
}

// supervise delivers everything that the program writes, and then reports why it ended.
func (p *Process) supervise(stdout *io.PipeReader, output *io.PipeWriter) {
	violation := make(chan error, 1)
	go func() {
		err := p.read(stdout)
		if err != nil {
			kill(p.cmd.Process)
		}
		stdout.Close()
		violation <- err
	}()
	exit := p.cmd.Wait()
	kill(p.cmd.Process) // its children
	output.Close()
	p.violation = <-violation
	p.err = fmt.Errorf("%w: %w", ErrEnded, cmp.Or(p.violation, exit, errors.New("exit status 0")))
	if text := p.Stderr(); text != "" {
		p.err = fmt.Errorf("%w; its stderr ends with:\n%s", p.err, text)
	}
	close(p.done)
}

func (p *Process) read(stdout io.Reader) error {
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, lineSizeMax)
	for lines.Scan() {
		p.trace("<", lines.Bytes())
		var r Response
		err := json.Unmarshal(lines.Bytes(), &r)
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && strings.HasPrefix(wrong.Field, "tokens") {
			return fmt.Errorf(`it wrote %.200q, but tokens must be strings in a list, such as ["7"]`, lines.Bytes())
		}
		if err != nil {
			return fmt.Errorf("it wrote %.200q, which is not a response (log to stderr): %w", lines.Bytes(), err)
		}
		if cmp.Or(r.ID, r.Lost, r.Wanted, r.Stop) == 0 {
			return fmt.Errorf(`it wrote %.200q, which does not repeat the request's "id"`, lines.Bytes())
		}
		if !p.deliver(r) {
			return fmt.Errorf("it wrote %.200q, but no request with that id awaits a response", lines.Bytes())
		}
	}
	if lines.Err() != nil {
		return fmt.Errorf("it wrote a line of more than %d bytes", lineSizeMax)
	}
	return nil
}

// deliver reports whether r is a notification or an expected response.
func (p *Process) deliver(r Response) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if grant := cmp.Or(r.Lost, r.Wanted, r.Stop); grant != 0 {
		switch s := p.signals[grant]; {
		case s == nil:
		case r.Lost != 0:
			notify(s.lost)
		case r.Wanted != 0:
			notify(s.wanted)
		default:
			notify(s.stop)
		}
		return true
	}
	c := p.calls[r.ID]
	if c == nil {
		return false
	}
	delete(p.calls, r.ID)
	if !r.OK {
		delete(p.signals, r.ID)
	} else if c.request.Op == "release" {
		delete(p.signals, c.request.Grant)
	}
	c.response = r
	close(c.done)
	return true
}

func (p *Process) write(stdin io.WriteCloser) {
	defer stdin.Close()
	for {
		select {
		case <-p.wake:
		case <-p.done:
			return
		}
		p.mu.Lock()
		unsent, closing := p.unsent, p.closing
		p.unsent = nil
		p.mu.Unlock()
		if _, err := stdin.Write(unsent); err != nil || closing {
			return
		}
	}
}

func (p *Process) wakeWriter() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Exit closes the program's stdin, which tells it to exit without closing its client, and waits
// until it has ended.
func (p *Process) Exit(ctx context.Context) error {
	p.mu.Lock()
	p.closing = true
	p.mu.Unlock()
	p.wakeWriter()
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Kill kills the program and its process group, unless it has ended, and waits until it has.
func (p *Process) Kill() {
	if p.Err() == nil {
		kill(p.cmd.Process)
	}
	<-p.done
}

// Pid returns the program's process ID.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Done is closed once the program has ended and its last response has been delivered.
func (p *Process) Done() <-chan struct{} { return p.done }

// Err returns nil while the program runs, and then an ErrEnded with the cause and stderr's tail.
func (p *Process) Err() error {
	select {
	case <-p.done:
		return p.err
	default:
		return nil
	}
}

// BrokeProtocol reports whether the program has ended, and wrote something that is no response.
func (p *Process) BrokeProtocol() bool { return p.Err() != nil && p.violation != nil }

// Stderr returns the end of what the program has written to stderr.
func (p *Process) Stderr() string {
	p.stderr.mu.Lock()
	defer p.stderr.mu.Unlock()
	return strings.TrimSpace(string(p.stderr.text))
}

// A tail keeps the last bytes written to it.
type tail struct {
	mu   sync.Mutex
	text []byte
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, b...)
	t.text = t.text[max(0, len(t.text)-stderrTailSize):]
	return len(b), nil
}
