package sample

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A Service is where a sample is kept. Set either Address or Directory.
type Service struct {
	Program   string // the absolute path of the lockd command to use
	Driver    string // that of the same build's test/kit/godriver, to store Tickets
	Address   string // of a node
	Directory string // of local://
}

// Command returns a client command for the service. It ignores the user's configuration and a CI
// system's variables, and keeps saved keys below home.
func (s Service) Command(ctx context.Context, home string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.Program, args...)
	cmd.Dir = "/" // a job's record depends on it
	where := "LOCKD_ENDPOINTS=" + s.Address
	if s.Directory != "" {
		where = "LOCKD_BACKEND=local://" + s.Directory
	}
	cmd.Env = []string{
		where, "LOCKD_CONFIG=" + os.DevNull, "XDG_STATE_HOME=" + home, "TZ=UTC", "PROGRAM=" + s.Program,
		"PATH=" + os.Getenv("PATH"), "GOCOVERDIR=" + os.Getenv("GOCOVERDIR"),
	}
	return cmd
}

// A user sends requests to a service. After the first error, its methods do nothing.
type user struct {
	Service
	ctx    context.Context
	home   string
	worker *clientdriver.Process // see storeTickets
	err    error
}

// asUser calls work for a user without saved keys, and returns the first error.
func asUser(ctx context.Context, s Service, work func(*user)) error {
	home, err := os.MkdirTemp("", "lockd-sample")
	if err != nil {
		return err
	}
	defer os.RemoveAll(home)
	u := &user{Service: s, ctx: ctx, home: home}
	work(u)
	if u.worker != nil {
		u.worker.Kill()
	}
	return u.err
}

func (u *user) check(err error) { u.err = cmp.Or(u.err, err) }

func (u *user) failf(format string, args ...any) { u.check(fmt.Errorf(format, args...)) }

// lockd runs a command that must exit with the code, and returns its standard output.
func (u *user) lockd(code int, args ...string) string {
	if u.err != nil {
		return ""
	}
	var stderr strings.Builder
	cmd := u.Command(u.ctx, u.home, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != code {
		u.failf("lockd %q: got %v, want exit status %d\n%s%s", args, err, code, out, stderr.String())
	}
	return string(out)
}

// http sends a request whose response must have the status, and returns the response's body.
func (u *user) http(status int, method, path, body string) string {
	if u.err != nil {
		return ""
	}
	request, err := http.NewRequestWithContext(u.ctx, method, "http://"+u.Address+path, strings.NewReader(body))
	if err != nil {
		u.check(err)
		return ""
	}
	request.Header.Set("Content-Type", "application/json")
	request.Close = true // the node might restart before the next request
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		u.check(err)
		return ""
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	u.check(err)
	if response.StatusCode != status {
		u.failf("%s %s: got %s, want %d\n%s", method, path, response.Status, status, text)
	}
	return string(text)
}

// redis sends a command to a database, and returns the reply.
func (u *user) redis(database int, command ...any) any {
	if u.err != nil {
		return nil
	}
	client := redis.NewClient(&redis.Options{
		Addr: u.Address, DB: database, Protocol: 2, DisableIdentity: true, MaxRetries: -1, ReadTimeout: -1,
		ContextTimeoutEnabled: true,
	})
	defer client.Close()
	reply, err := client.Do(u.ctx, command...).Result()
	if err != nil && err != redis.Nil {
		u.failf("Redis command %v: %w", command, err)
	}
	return reply
}

func (u *user) decode(text string, into any) {
	if err := json.Unmarshal([]byte(text), into); err != nil {
		u.failf("%w in %q", err, text)
	}
}

// newToken acquires and releases a lock, and returns its token.
func (u *user) newToken(name string) uint64 {
	out := u.lockd(0, "run", "--wait", "1m", name, "--", "sh", "-c", `printf %s "$LOCKD_TOKEN"`)
	token, err := strconv.ParseUint(out, 10, 64)
	u.check(err)
	return token
}
