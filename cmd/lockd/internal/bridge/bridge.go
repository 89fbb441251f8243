// Package bridge implements lockd bridge, a hidden command through which the Python and JavaScript
// clients use local://, Redis and etcd. A client starts it as a child, and dials it like a node:
// see "The bridge" in test/conformance/PROTOCOL.md.
//
// # Safety
//
// Invariant: the bridge's death frees nothing. A lock ends only when the client releases it, or
// after the client's local lease has ended.
//
// Assumptions:
//
//   - The bridge never closes a session or its backend. Enforced by Main, which just returns.
//   - A session on local:// outlives the process that opened it. Enforced by open.
//   - The keys in Redis and etcd outlast a local lease that begins with a renewal's response.
//     Enforced by LockFresh in lockapi/internal/machine.
//   - The client counts no other response, and none ahead of a loss. Enforced by respondAsBridge in
//     transport/web.
package bridge

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/leased"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/web"
)

// Name is the command's only argument.
const Name = "bridge"

// parentInterval is how often the bridge checks that its parent lives.
const parentInterval = time.Second

// requestSizeMax limits the first line. A URL with five servers and its options has under 1 KiB.
const requestSizeMax = 64 << 10

// schemes are those of the backends whose locks other processes see.
var schemes = []string{"local", "redis", "rediss", "etcd", "etcds"}

// A request is the first line of the standard input. An argument would reveal the URL's password.
type request struct {
	URL string `json:"url"`
}

// Main serves one client until the standard input ends, and returns the exit code.
func Main() int {
	// A terminal or systemd signals all processes, and the client still has to release its locks.
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	closeInherited()
	ctx, stop := context.WithCancelCause(context.Background())
	defer stop(nil)
	go watchParent(os.Getppid(), stop)

	out := &output{to: os.Stdout}
	q, err := readRequest(os.Stdin)
	if err != nil {
		out.fail(err)
		return 1
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the input too
		stop(nil)
	}()
	go func() { stop(serve(ctx, q.URL, out, stop)) }()
	<-ctx.Done()
	if err := context.Cause(ctx); err != context.Canceled {
		out.fail(err)
		return 1
	}
	return 0
}

// readRequest reads the first line. It might consume more.
func readRequest(input io.Reader) (q request, err error) {
	line, err := bufio.NewReaderSize(input, requestSizeMax).ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return q, fmt.Errorf("%w: the request with the backend's URL is longer than %d KiB",
			backend.ErrInvalid, requestSizeMax>>10)
	case json.Unmarshal(line, &q) != nil: // as after any other error, which leaves the line incomplete
		return q, fmt.Errorf("%w: only the Python and JavaScript clients run this command", backend.ErrInvalid)
	}
	return q, nil
}

// watchParent notices a parent's death even if a forked copy of it keeps the input open.
func watchParent(parent int, stop context.CancelCauseFunc) {
	for os.Getppid() == parent {
		time.Sleep(parentInterval)
	}
	stop(nil)
}

// serve returns only with an error. It calls stop if the backend fails for good.
func serve(ctx context.Context, url string, out *output, stop context.CancelCauseFunc) error {
	b, err := open(ctx, url)
	if err != nil {
		return err
	}
	svc, err := service.New(newStore(b, stop), service.Options{})
	if err != nil {
		return err
	}
	has := b.Capabilities()
	hello := message{AuthToken: rand.Text(), Proof: rand.Text()}
	if !has.Values {
		hello.NoValues = unsupported(has, featureValues).Error()
	}
	server, err := web.NewBridge(svc, hello.AuthToken, hello.Proof)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
	}
	hello.Port = listener.Addr().(*net.TCPAddr).Port
	out.send(hello)
	if has.Caveat != "" {
		out.send(message{Warning: has.Caveat})
	}
	if d, ok := b.(backend.Diagnoser); ok {
		defer d.ReportOutages(slog.New(warnings{out}))()
		go out.followDiagnosis(d)
	}
	return server.Serve(listener)
}

// open opens a backend whose sessions outlive this process.
func open(ctx context.Context, url string) (backend.Backend, error) {
	scheme, _, _ := strings.Cut(url, "://")
	if !slices.Contains(schemes, scheme) {
		return nil, fmt.Errorf("%w: a bridge serves only %s://", backend.ErrUnsupported, strings.Join(schemes, "://, "))
	}
	//fault:bridge-death-frees-locks skip
	ctx = leased.Sessions(ctx)
	return backend.Open(ctx, url)
}

// isTemporary reports whether the client should try again after an error.
func isTemporary(err error) bool {
	kinds := []error{
		backend.ErrUnavailable, backend.ErrUnknown, backend.ErrOverloaded, backend.ErrClosed,
		context.Canceled, context.DeadlineExceeded,
	}
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}
