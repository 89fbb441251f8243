package cli

import (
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
//
// The notes have their own directories, so that a script that fails every minute displaces no key.
const (
	attemptsDir = "attempts" // an empty file for each lock and caller that has tried to hold it
	takersDir   = "takers"   // for each saved key, the callers that took its hold, one per line
)

// NoteAttempt records that the calling script tries to hold a lock. It must precede everything that
// can fail or be interrupted.
func (r *Requester) NoteAttempt(name string) {
	for _, caller := range earlierCallers() {
		// If this fails, the account has most likely saved no key that the script could misuse.
		_ = writeNote(attemptsDir, "", r.keyring().scope, name, caller)
	}
}

// Claim records that the hold with a saved key is the calling script's, even if its attempt to take
// that hold has failed.
func (r *Requester) Claim(name, key string) error {
	if !r.IsAnotherScripts(name, key) {
		return nil // a cron job that extends the hold must not grow the file
	}
	return r.keyring().addTakers(name, key)
}

// IsAnotherScripts reports whether the calling script has tried to hold a lock, but did not take
// the hold with this saved key. Its attempt has failed, or its own hold has ended since.
func (r *Requester) IsAnotherScripts(name, key string) bool {
	k := r.keyring()
	for _, caller := range callers() {
		if _, err := readNote(attemptsDir, k.scope, name, caller); err == nil {
			return !slices.Contains(k.takers(name, key), caller)
		}
	}
	return false
}

func (k keyring) takers(name, key string) []string {
	text, _ := readNote(takersDir, k.scope, name, api.HashHoldKey(key)) // earlier builds wrote none
	return strings.Fields(text)
}

func (k keyring) addTakers(name, key string) error {
	all := append(k.takers(name, key), earlierCallers()...)
	return writeNote(takersDir, strings.Join(all, "\n"), k.scope, name, api.HashHoldKey(key))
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
