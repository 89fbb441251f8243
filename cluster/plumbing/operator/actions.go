package operator

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

var _ admin.Operator = (*Client)(nil)

// endTimeout bounds ending a client, which may release a hundred thousand locks.
const endTimeout = time.Minute

// post returns a request with a JSON body.
func post(path string, document any) request {
	text, _ := json.Marshal(document) // cannot fail for the types of jsondoc
	return request{path: path, header: http.Header{}, contentType: typeJSON, body: bytes.NewReader(text)}
}

func lockPath(name, verb string) string { return "/v1/locks/" + url.PathEscape(name) + verb }

// call sends an action, and decodes its response. what names the action in errors.
func call[T any](ctx context.Context, c *Client, what string, q request) (result T, err error) {
	body, err := c.act(ctx, q, typeJSON)
	if err != nil {
		return result, fmt.Errorf("%s: %w", what, err)
	}
	defer body.Close()
	if err := json.NewDecoder(io.LimitReader(body, sizeMax)).Decode(&result); err != nil {
		return result, fmt.Errorf("%s: %w", what, unknown(ctx, err))
	}
	return result, nil
}

// ChangeMembers implements admin.Operator.
func (c *Client) ChangeMembers(ctx context.Context, change admin.MemberChange, progress func(string)) error {
	q := post("/v1/members", jsondoc.MemberChange(change))
	q.header.Set("Accept", typeEvents)
	body, err := c.act(ctx, q, typeEvents)
	if err == nil {
		defer body.Close()
		defer c.chosen.Store(nil) // another node might lead now
		err = followProgress(ctx, body, progress)
	}
	if err != nil {
		return fmt.Errorf("members %s: %w", change.Action, err)
	}
	return nil
}

// followProgress reports the steps of a change, and returns its outcome.
func followProgress(ctx context.Context, body io.Reader, progress func(string)) error {
	lines := bufio.NewScanner(body)
	for lines.Scan() {
		data, isData := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
		if !isData {
			continue
		}
		var p jsondoc.Progress
		switch err := json.Unmarshal(data, &p); {
		case err != nil:
			return unknown(ctx, err)
		case p.Done:
			return nil
		case p.Code != "":
			return &nodeError{Text: p.Error, Code: p.Code}
		}
		progress(p.Step)
	}
	return unknown(ctx, cmp.Or(lines.Err(), errEnded))
}

// ForceRelease implements admin.Operator.
func (c *Client) ForceRelease(
	ctx context.Context, name string, of api.SessionID, token api.Token,
) (admin.Forced, error) {
	var only jsondoc.Revoke
	if of != 0 {
		only.Session = new(strconv.FormatUint(uint64(of), 10))
	}
	if token != 0 {
		only.Token = new(strconv.FormatUint(uint64(token), 10))
	}
	return call[admin.Forced](ctx, c, "revoke "+name, post(lockPath(name, "/revoke"), only))
}

// Finalize implements admin.Operator.
func (c *Client) Finalize(ctx context.Context, dryRun bool) (admin.Upgrade, error) {
	return call[admin.Upgrade](ctx, c, "upgrade", post("/v1/upgrade/finalize", jsondoc.Finalize{DryRun: dryRun}))
}

// SaveSnapshot implements admin.Operator.
func (c *Client) SaveSnapshot(ctx context.Context, to io.Writer) error {
	body, err := c.act(ctx, post("/v1/backup", struct{}{}), typeBackup)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	defer body.Close()
	if _, err := io.Copy(to, body); err != nil { // a node that fails omits the last chunk
		return fmt.Errorf("snapshot: the backup is incomplete: %w", cmp.Or(context.Cause(ctx), err))
	}
	return nil
}

// RestoreSnapshot implements admin.Operator.
func (c *Client) RestoreSnapshot(ctx context.Context, from io.Reader, o admin.Restore) (admin.Restored, error) {
	query := url.Values{
		"min_token":       {strconv.FormatUint(uint64(o.MinToken), 10)},
		"longest_ttl_ms":  {strconv.FormatInt(millis(o.LongestTTL), 10)},
		"clients_stopped": {strconv.FormatBool(o.ClientsStopped)},
		"no_backup":       {strconv.FormatBool(o.NoBackup)},
		"force":           {strconv.FormatBool(o.Force)},
	}
	if o.Ephemeral { // a node of 0.2.0 rejects the parameter
		query.Set("ephemeral", "true")
	}
	q := request{path: "/v1/restore?" + query.Encode(), contentType: typeBackup}
	if !o.NoBackup {
		// A node that rejected the request in mid-upload would reset the connection, and its reason
		// would be lost.
		q.header, q.body = http.Header{"Expect": {"100-continue"}}, io.NopCloser(from)
	}
	done, err := call[jsondoc.Restored](ctx, c, "restore", q)
	return admin.Restored{
		Floor: done.Floor, Quiet: time.Duration(done.GraceMS) * time.Millisecond, Keys: done.Keys,
		Holds: done.Holds, WithoutExpiry: done.WithoutExpiry,
	}, err
}

// millis rounds a positive duration up, because no wait or lease may become shorter. A negative one
// stays negative, for the node to reject.
func millis(d time.Duration) int64 {
	whole := d.Milliseconds()
	return whole + int64(cmp.Compare(d, time.Duration(whole)*time.Millisecond))
}

// EndSession ends any client's session. The error is ErrSessionGone if there is none with this ID.
func (c *Client) EndSession(ctx context.Context, id api.SessionID) error {
	ctx, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()
	_, err := call[jsondoc.Ended](ctx, c, "session "+id.String(), post("/v1/sessions/"+id.String()+"/end", struct{}{}))
	return err
}

// EndIdentity ends an identity's sessions and all that it has without one, and returns how many
// things that were.
func (c *Client) EndIdentity(ctx context.Context, identity string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()
	q := post("/v1/identities/"+url.PathEscape(identity)+"/end", struct{}{})
	done, err := call[jsondoc.Ended](ctx, c, "identity "+identity, q)
	return done.Ended, err
}

// Confirm returns nil if a quorum confirms the leader of the node that has sent a reply, after the
// call has begun. It needs the admin right, and changes nothing.
func (c *Client) Confirm(ctx context.Context, at Reply) error {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	read := request{path: "/v1/sessions?limit=1"} // linearizable, and allowed without rights to any lock
	_, _, err := fetch[jsondoc.Clients](ctx, c, target{at.Endpoint, at.Address}, read, "sessions")
	return err
}

// Recover calls admin.Node.Recover on the fleet replica that has sent a reply.
func (c *Client) Recover(ctx context.Context, at Reply, r admin.Recovery) (plan admin.RecoveryPlan, err error) {
	body, _, err := c.actAt(ctx, target{at.Endpoint, at.Address}, post("/v1/fleet/recover", r), typeJSON)
	if err != nil {
		return plan, err
	}
	defer body.Close()
	if err := json.NewDecoder(io.LimitReader(body, sizeMax)).Decode(&plan); err != nil {
		return plan, unknown(ctx, err)
	}
	return plan, nil
}
