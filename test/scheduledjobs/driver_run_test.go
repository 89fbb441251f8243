//go:build linux

package scheduledjobs

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A runDriver starts `lockd run` for each tick. When that ends, the response's message has its
// exit code, a space and its standard error.
type runDriver struct {
	command string // the program, "run" and any flags, separated by newlines
	flags   []string
	works   sync.Map // a *runWork for the ID of each tick that has started
}

const script = `
trap 'exit 1' TERM
echo $$ $LOCKD_TOKEN $LOCKD_SLOT
while read -r order text; do
	case $order in
	succeed) exit 0 ;;
	fail) echo "$text"; exit 1 ;;
	stop) kill $PPID ;;
	esac
done
exit 2`

func (d *runDriver) connect(r clientdriver.Request) clientdriver.Response {
	ttl := time.Duration(r.TTLMillis) * time.Millisecond
	d.flags = []string{
		"--endpoints", strings.Join(r.Endpoints, ","), "--ttl", ttl.String(), "--grace", (ttl / 4).String(),
	}
	return clientdriver.Response{OK: true, Features: []string{"grpc", "jobs", "job_arguments"}}
}

func (d *runDriver) arguments(r clientdriver.Request) []string {
	j := r.Job
	args := append(strings.Split(d.command, "\n"), d.flags...)
	args = append(args, "--keep-output", "--schedule", j.Schedule, "--tz", j.TZ,
		fmt.Sprintf("--window=%dms", j.WindowMillis), fmt.Sprint("--force=", j.Force))
	if j.Attempts > 0 {
		args = append(args, fmt.Sprint("--attempts=", j.Attempts))
	}
	if r.WaitMillis > 0 {
		args = append(args, fmt.Sprintf("--connect-timeout=%dms", r.WaitMillis))
	}
	if j.Argument == "" { // otherwise commands must be compared, so the job is named after a lock
		args = append(args, "--job")
	}
	return append(args, j.Name, r.Locks[0].Name, "--", "sh", "-c", script, "sh", j.Argument)
}

func (d *runDriver) serve(r clientdriver.Request) clientdriver.Response {
	w, hasStarted := d.works.Load(r.Grant)
	switch {
	case r.Op == "connect":
		return d.connect(r)
	case r.Job != nil:
		return d.tick(r)
	case r.Op == "check" && hasStarted:
		return clientdriver.Response{OK: w.(*runWork).isValid()}
	case r.Op == "release" && hasStarted:
		return w.(*runWork).finish(r)
	}
	return clientdriver.Response{Error: "unsupported"}
}

// tick returns once the script has started, or lockd run has exited.
func (d *runDriver) tick(r clientdriver.Request) clientdriver.Response {
	args := d.arguments(r)
	w := &runWork{cmd: exec.Command(args[0], args[1:]...)}
	w.cmd.Stderr = &w.stderr
	w.orders, _ = w.cmd.StdinPipe() // these fail only after Start
	stdout, _ := w.cmd.StdoutPipe()
	if err := w.cmd.Start(); err != nil {
		return clientdriver.Response{Error: "other", Message: err.Error()}
	}
	w.stdout = bufio.NewReader(stdout)
	var token clientdriver.Token
	var slot string
	if _, err := fmt.Fscanln(w.stdout, &w.pid, &token, &slot); err == nil {
		at, _ := time.Parse(time.RFC3339, slot) // a case checks it
		d.works.Store(r.ID, w)
		return clientdriver.Response{OK: true, Tokens: []clientdriver.Token{token}, SlotMillis: at.UnixMilli()}
	}
	code, response := w.wait()
	switch code {
	case 0:
		response.NotDue = true
	case 75:
	case 64:
		response.Error = "bad_tick"
	case 69:
		response.Error = "unavailable"
	case 74:
		response.Error = "lost"
	default:
		response.Error = "other"
	}
	return response
}

type runWork struct {
	cmd    *exec.Cmd
	pid    int // of the script
	orders io.Writer
	stdout *bufio.Reader
	stderr bytes.Buffer
}

func (w *runWork) wait() (code int, r clientdriver.Response) {
	_, _ = io.Copy(io.Discard, w.stdout)
	_ = w.cmd.Wait() // the exit code says it all
	code = w.cmd.ProcessState.ExitCode()
	return code, clientdriver.Response{Message: fmt.Sprint(code, " ", w.stderr.String())}
}

// isValid reports whether the script is running.
func (w *runWork) isValid() bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", w.pid))
	return err == nil && !bytes.Contains(stat, []byte(") Z "))
}

func (w *runWork) finish(r clientdriver.Request) clientdriver.Response {
	order := "succeed"
	switch {
	case r.Stop:
		order = "stop"
	case r.Fail != "":
		order = "fail " + r.Fail
	}
	fmt.Fprintln(w.orders, order) // the script might have ended
	code, response := w.wait()
	response.OK = code != 74
	return response
}
