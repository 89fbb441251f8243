package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// Saved keys belong to the account, so that a later login can free a hold. But two cron jobs of one
// account might each run "trap 'lockd free env' EXIT; lockd hold env || exit". The second one's
// hold fails, and its cleanup would find the first one's key.
//
// So hold notes its callers: the script that runs it, that script's own caller, and so on. free
// finds its nearest caller that has ever tried to hold the lock, and uses the saved key only if
// that caller also took the current hold. If none has tried, as in a later login, it uses the key.
// But a script can also fail before its hold. So while the script that took the hold still runs,
// free uses the key only inside that script.
//
// The notes have their own directories, so that a script that fails every minute displaces no key.
const (
	attemptsDir = "attempts" // an empty file for each lock and caller that has tried to hold it
	takersDir   = "takers"   // for each saved key, a paragraph for each script that took its hold
)

// NoteAttempt records that the calling script tries to hold a lock. It must precede everything that
// can fail or be interrupted.
func (r *Requester) NoteAttempt(name string) {
	for _, caller := range earlierCallers() {
		// If this fails, the account has most likely saved no key that the script could misuse.
		_ = writeNote(attemptsDir, "", r.keyring().scope, name, caller)
	}
}

// Claim records that the hold with a saved key is the calling script's too, even if its attempt to
// take that hold has failed.
func (r *Requester) Claim(name, key string) error { return r.keyring().addTakers(name, key) }

// CheckOwnHold returns why the calling script must not free the hold with this saved key, or nil.
func (r *Requester) CheckOwnHold(name, key string) error {
	if r.hasTriedInVain(name, key) {
		return errors.New("this script's lockd hold did not take that hold")
	}
	own, running := callers(), runningTakers(r.keyring().takers(name, key))
	if len(running) == 0 || slices.ContainsFunc(running, func(taker string) bool { return slices.Contains(own, taker) }) {
		return nil
	}
	pid, _, _ := strings.Cut(running[0], ":")
	return fmt.Errorf("another script took that hold, and still runs (pid %s)", pid)
}

// runningTakers returns each script's nearest caller that still runs: a helper or a subshell can
// have ended. It omits those that have only started another of them.
func runningTakers(scripts [][]string) []string {
	var nearest, starters []string
	for _, script := range scripts {
		if i := slices.IndexFunc(script, stillRuns); i >= 0 {
			nearest, starters = append(nearest, script[i]), append(starters, script[i+1:]...)
		}
	}
	return slices.DeleteFunc(nearest, func(taker string) bool { return slices.Contains(starters, taker) })
}

// hasTriedInVain reports whether the calling script has tried to hold a lock, but did not take the
// hold with this saved key. Its attempt has failed, or its own hold has ended since.
func (r *Requester) hasTriedInVain(name, key string) bool {
	k := r.keyring()
	for _, caller := range callers() {
		if _, err := readNote(attemptsDir, k.scope, name, caller); err == nil {
			return !slices.Contains(slices.Concat(k.takers(name, key)...), caller)
		}
	}
	return false
}

// takers returns the scripts that have taken or claimed a hold, each as its callers, nearest first.
func (k keyring) takers(name, key string) (scripts [][]string) {
	text, _ := readNote(takersDir, k.scope, name, api.HashHoldKey(key)) // 0.1.0 wrote none
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		scripts = append(scripts, strings.Fields(paragraph))
	}
	return scripts
}

// addTakers forgets the claims of scripts that have ended, so that a cron job which extends the
// hold does not grow the file.
func (k keyring) addTakers(name, key string) error {
	own := strings.Join(earlierCallers(), "\n")
	var paragraphs []string
	for i, script := range k.takers(name, key) {
		text := strings.Join(script, "\n")
		if text != "" && text != own && (i == 0 || stillRuns(script[0])) {
			paragraphs = append(paragraphs, text)
		}
	}
	return writeNote(takersDir, strings.Join(append(paragraphs, own), "\n\n"), k.scope, name, api.HashHoldKey(key))
}

// callers identifies this process and those of the script that runs it, nearest first. This process
// counts because a shell can exec its last command.
func callers() []string {
	all := scriptProcesses()
	// systemd runs ExecStartPre and ExecStopPost as unrelated processes. A desktop's terminals
	// inherit the variable too, but what a person types there is no script.
	if id := os.Getenv("INVOCATION_ID"); id != "" && !hasTerminal() {
		all = append(all, "unit:"+api.HashHoldKey(id))
	}
	return all
}

// earlierCallers returns the callers that can outlast this command.
func earlierCallers() []string { return callers()[1:] }

func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	_ = terminal.Close()
	return true
}

func readNote(kind string, parts ...string) (string, error) {
	path, err := statePath(kind, parts...)
	if err != nil {
		return "", err
	}
	text, err := os.ReadFile(path)
	return string(text), err
}

// writeNote does not fsync, because no caller survives a reboot.
func writeNote(kind, text string, parts ...string) error {
	path, err := statePath(kind, parts...)
	if err != nil {
		return err
	}
	if err := makeRoom(filepath.Dir(path)); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o600)
}
