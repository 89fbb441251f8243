package session

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/durable"
)

// ErrSessionFile means the session file is inaccessible, is corrupt, or belongs to another process.
// The file is unchanged.
var ErrSessionFile = errors.New("session file")

const (
	sessionFileFormat  = "lockd session"
	sessionFileVersion = 1
	// sessionFileSizeMax: a larger file is not a session file.
	sessionFileSizeMax = 4 << 10
)

// A record is the content of a session file. It suffices to act for the session.
type record struct {
	session api.SessionID
	secret  api.Secret
}

// recordText is the file's JSON format (docs/internals/formats.md).
type recordText struct {
	Format  string        `json:"format"`
	Version int           `json:"version"`
	Session api.SessionID `json:"session,string"`
	Secret  string        `json:"secret"`
}

// readRecord reads a session file. The error matches ErrSessionFile, and also fs.ErrNotExist if the
// file is missing.
func readRecord(path string) (record, error) {
	f, err := os.Open(path)
	if err != nil {
		return record{}, fmt.Errorf("%w: %w", ErrSessionFile, err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, sessionFileSizeMax+1))
	if err != nil {
		return record{}, fmt.Errorf("%w: %w", ErrSessionFile, err)
	}
	r, err := parseRecord(data)
	if err != nil {
		return record{}, fmt.Errorf("%w %s: %w; it was not changed: move it away, or use another file",
			ErrSessionFile, path, err)
	}
	return r, nil
}

func parseRecord(data []byte) (record, error) {
	var t recordText
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	err := d.Decode(&t)
	var secret []byte
	if err == nil {
		secret, err = hex.DecodeString(t.Secret)
	}
	switch {
	case t.Format == sessionFileFormat && t.Version > sessionFileVersion:
		return record{}, fmt.Errorf("it has a later version, %d", t.Version)
	case err != nil:
		return record{}, fmt.Errorf("it is damaged, or not a session file: %w", err)
	case t.Format != sessionFileFormat || t.Version != sessionFileVersion || d.More() || len(data) > sessionFileSizeMax:
		return record{}, errors.New("it is not a session file")
	case t.Session == 0 || len(secret) != len(api.Secret{}):
		return record{}, errors.New("it is damaged: the session or the secret is missing")
	}
	r := record{session: t.Session}
	copy(r.secret[:], secret)
	return r, nil
}

// write saves r at path, atomically and durably. It overwrites ours but nothing else, because two
// processes sharing a file would take over each other's sessions.
func (r record) write(path string, ours record) error {
	if err := checkOwnFile(path, ours); err != nil {
		return err
	}
	text := recordText{sessionFileFormat, sessionFileVersion, r.session, hex.EncodeToString(r.secret[:])}
	data, err := json.Marshal(text)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSessionFile, err)
	}
	publish := os.Rename
	if ours == (record{}) {
		publish = os.Link // unlike Rename, fails if another process got there first
	}
	if err := durable.Write(path, append(data, '\n'), 0o600, publish); err != nil {
		return fmt.Errorf("%w: %w", ErrSessionFile, err)
	}
	return nil
}

// checkOwnFile returns an error unless the file is missing or contains ours.
func checkOwnFile(path string, ours record) error {
	there, err := readRecord(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case there == ours:
		return nil
	case ours == record{}:
		return fmt.Errorf("%w %s: it has session %d of an earlier process: call Client.Resume "+
			"before the first acquire, or remove the file", ErrSessionFile, path, there.session)
	}
	return fmt.Errorf("%w %s: it has session %d of another process: each process needs its own file",
		ErrSessionFile, path, there.session)
}

// remove removes the file if its content is r.
func (r record) remove(path string) error {
	there, err := readRecord(path)
	if err != nil || there != r {
		return nil // already removed, or another process's
	}
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("%w: %w", ErrSessionFile, err)
	}
	return nil
}

// checkSessionFile returns an error if the file belongs to another session. It runs before a
// session is opened.
func (c *Client) checkSessionFile() error {
	if c.config.SessionFile == "" {
		return nil
	}
	return checkOwnFile(c.config.SessionFile, c.recorded())
}

// writeSessionFile saves the session before its first acquire.
func (c *Client) writeSessionFile(s *Session) error {
	if c.config.SessionFile == "" {
		return nil
	}
	r := record{session: s.currentID(), secret: s.secret}
	if err := r.write(c.config.SessionFile, c.recorded()); err != nil {
		return err
	}
	c.record(r)
	return nil
}

// removeSessionFile removes the file of a closed session.
func (c *Client) removeSessionFile(s *Session) error {
	if c.config.SessionFile == "" {
		return nil
	}
	return record{session: s.currentID(), secret: s.secret}.remove(c.config.SessionFile)
}

func (c *Client) recorded() record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.savedRecord
}

func (c *Client) record(r record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.savedRecord = r
}
