package sample

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// exitBusy is the exit status of a command whose lock another client holds.
const exitBusy = 75

// Use checks that the sample's owners can carry on: each lock yields to its own secret and to no
// other, the finished slot does not run again, and new tokens exceed the old ones. That changes the
// data, so call it last.
func (d *Data) Use(ctx context.Context, s Service) error {
	return asUser(ctx, s, func(u *user) {
		names := []string{tokenLock}
		if d.has(Hold) {
			d.freeHold(u)
			names = append(names, holdLock)
		}
		if d.has(Terraform) {
			u.http(http.StatusLocked, "UNLOCK", terraformPath, otherInfo)
			u.http(http.StatusOK, "UNLOCK", terraformPath, terraformInfo)
			names = append(names, terraformLock)
		}
		if d.has(HTTPLock) {
			d.releaseHTTPLock(u)
			names = append(names, httpLock)
		}
		if d.has(Tickets) {
			d.useTickets(u)
			names = append(names, detachedLock, resumedLock)
		}
		if d.has(Jobs) {
			d.tickAgain(u)
		}
		for _, name := range names {
			if token := u.newToken(name); token <= d.LastToken {
				u.failf("%s has the token %d, after %d", name, token, d.LastToken)
			}
		}
	})
}

// proofDigits is the length of the secret at the end of an HTTP lock's handle.
const proofDigits = 20

// releaseHTTPLock releases the lock with its handle. In formats 2 and 5, that was the grant's
// public ID, which proves nothing now. Such a lock must stay held until an operator revokes it.
func (d *Data) releaseHTTPLock(u *user) {
	path, body := "/v1/locks/"+httpLock+"/release", `{"grant":"`+d.HTTPGrant+`"}`
	if len(d.HTTPGrant) > proofDigits {
		u.http(http.StatusOK, "POST", path, body)
		return
	}
	u.http(http.StatusBadRequest, "POST", path, body)
	u.lockd(0, "revoke", httpLock, "--force")
}

func (d *Data) freeHold(u *user) {
	u.lockd(exitBusy, "free", holdLock)
	if !d.has(SavedKey) {
		u.lockd(0, "free", holdLock, "--force")
		return
	}
	for path, key := range d.SavedKeys {
		path = filepath.Join(u.home, path)
		u.check(os.MkdirAll(filepath.Dir(path), 0o700))
		u.check(os.WriteFile(path, []byte(key), 0o600))
	}
	u.lockd(0, "free", holdLock)
}

// tickAgain checks that a tick runs nothing, or a later year's slot. No client can tick for a slot
// that is over, so from then on only Compare shows that its success is remembered.
func (d *Data) tickAgain(u *user) {
	var stored job
	u.decode(string(d.Contents["scheduled job"]), &stored)
	slot := tick(u)
	if slot == "" {
		return
	}
	ran, err := time.Parse(time.RFC3339, slot)
	u.check(err)
	for _, r := range stored.Runs {
		finished, err := time.Parse(time.RFC3339, r.Slot)
		u.check(err)
		if !ran.After(finished) {
			u.failf("%s ran for the slot %s, although %s had succeeded", scheduledJob, slot, r.Slot)
		}
	}
}
